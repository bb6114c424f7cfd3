"""The PostgreSQL that this system has: 15 on Debian 12, and 17 on Debian 13."""
import pathlib

VERSION = max((int(path.parents[1].name) for path in pathlib.Path("/usr/lib/postgresql").glob("??/bin/postgres")), default=15)
BIN = f"/usr/lib/postgresql/{VERSION}/bin"
