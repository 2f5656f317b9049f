"""Each scenario deploys the shipped manifests into an empty namespace, and raises an error if a promise is broken."""
