"""A real S3 server, SeaweedFS, that the pods can reach."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .checks import eventually
from .shell import folder, sh

BUCKET = "backups"
KEY_ID = "the-key-id"
KEY = "the-secret-key"


@contextmanager
def server() -> Iterator[dict[str, str]]:
    """Yields the variables that name the server. The sandbox has its own network, so the server's usual ports are free."""
    address = sh("kubectl get endpointslice kubernetes --namespace default --output 'jsonpath={.endpoints[0].addresses[0]}'")
    endpoint = f"http://{address}:8333"

    data = Path("s3").absolute()
    data.mkdir()
    identity = {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": KEY}], "actions": ["Admin"]}
    (data / "s3.json").write_text(json.dumps({"identities": [identity]}))

    command = ["env", f"TMPDIR={data}", "weed", "server", f"-ip={address}", "-dir=.", "-master.telemetry=false"]
    command += ["-master.volumeSizeLimitMB=64", "-volume.max=40", "-volume.minFreeSpace=0", "-s3", "-s3.config=s3.json"]
    with (
        (folder("WORK") / "logs" / "s3").open("w") as log,
        subprocess.Popen(command, cwd=data, stdout=log, stderr=log) as weed,
    ):
        try:
            signed = f"--aws-sigv4 aws:amz:us-east-1:s3 --user {KEY_ID}:{KEY}"
            eventually(lambda: sh(f"curl --fail --max-time 30 {signed} -X PUT {endpoint}/{BUCKET}"))
            yield {
                "AWS_ENDPOINT_URL": endpoint,
                "AWS_ALLOW_HTTP": "true",
                "AWS_ACCESS_KEY_ID": KEY_ID,
                "AWS_SECRET_ACCESS_KEY": KEY,
            }
        finally:
            weed.kill()
