"""A FastAPI service. README.md shows what to install.

Run: PORT=9000 python3 examples/fastapi_service.py
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import uvicorn
from fastapi import FastAPI

from chora_manifest_client import ManifestClient

port = int(os.environ.get("PORT", "9000"))


@asynccontextmanager
async def registered(_: FastAPI) -> AsyncIterator[None]:
    # Uses the variable MANIFEST_URL, or http://localhost:8500.
    with ManifestClient() as client:
        # This registers when Uvicorn has opened the port. At a signal, it deregisters before Uvicorn stops.
        async with client.serving_async("greeter", "1.0.0", port):
            yield


app = FastAPI()
# The same as FastAPI(lifespan=registered), which needs FastAPI 0.93.
app.router.lifespan_context = registered


@app.get("/greet/{name}")
async def greet(name: str) -> dict[str, str]:
    return {"greeting": f"Hello {name}"}


if __name__ == "__main__":
    uvicorn.run(app, host="0.0.0.0", port=port)
