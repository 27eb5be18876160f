"""A Flask service. README.md shows what to install.

Run: PORT=9000 python3 examples/flask_service.py
"""

import os

from flask import Flask
from werkzeug.serving import make_server

from chora_manifest_client import ManifestClient

app = Flask(__name__)


@app.get("/greet/<name>")
def greet(name: str) -> dict:
    return {"greeting": f"Hello {name}"}


if __name__ == "__main__":
    port = int(os.environ.get("PORT", "9000"))
    server = make_server("0.0.0.0", port, app, threaded=True)
    # Uses the variable MANIFEST_URL, or http://localhost:8500.
    with ManifestClient() as client:
        client.serve("greeter", "1.0.0", server)
