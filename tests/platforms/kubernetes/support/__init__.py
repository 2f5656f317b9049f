"""What the scenarios are made of: commands, pods, machines and clients."""
