"""Fixtures that pytest finds by itself once the package is installed."""

from collections.abc import Iterator

import pytest

from ._connection import Connection
from .testing import SETTINGS, Server


@pytest.fixture
def conclave_server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    """An empty server. During the test, existing connections, connect() and the command use it."""
    for name in SETTINGS:
        monkeypatch.delenv(name, raising=False)
    with Server() as server:
        monkeypatch.setenv("CONCLAVE_ENDPOINTS", server.endpoint)
        with server.as_default():
            yield server


@pytest.fixture
def conclave_connection(conclave_server: Server) -> Iterator[Connection]:
    """A connection to that server."""
    with conclave_server.connect() as connection:
        yield connection
