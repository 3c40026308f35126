"""The drivers, each with the entry and the extra step that docs/tasks/users.md gives it."""

import os
import re
from dataclasses import dataclass, field
from pathlib import Path

from support.commands import refusal, run

from drivers.cluster import Secret

CLIENTS = Path(__file__).with_name("clients")
CA = Path("/etc/database/orders/ca.crt")
TRUSTSTORE = "/run/truststore.p12"
JVM_TRUST = {
    "JAVA_TOOL_OPTIONS": f"-Djavax.net.ssl.trustStore={TRUSTSTORE} -Djavax.net.ssl.trustStorePassword=changeit"
}
# What each client commits.
NUMBERS = list(range(30))
# How the drivers of each language report a certificate without the host's name.
WRONG_NAME = {
    "python": "does not match host name|Hostname mismatch",
    "node": "does not match certificate's altnames",
    "java": "could not be verified by hostnameverifier|No subject alternative DNS name|identity verification failed",
    "go": "certificate is valid for .*, not orders",
}


@dataclass(frozen=True)
class Driver:
    language: str
    name: str
    entry: str = "DATABASE_URL"
    variables: dict[str, str] = field(default_factory=dict)
    # Its refusal, if that differs from WRONG_NAME.
    wrong_name: str = ""

    def __str__(self) -> str:
        return f"{self.language}-{self.name}"


DRIVERS = {
    "postgresql": [
        Driver("python", "psycopg"),
        Driver("python", "asyncpg"),
        Driver("python", "sqlalchemy"),
        Driver("python", "sqlalchemy_asyncio", "DATABASE_URL_ASYNCPG"),
        Driver("python", "django"),
        Driver("node", "pg"),
        Driver("node", "knex"),
        Driver("node", "sequelize"),
        Driver("node", "postgresjs", "DATABASE_URL_POSTGRESJS", {"NODE_EXTRA_CA_CERTS": str(CA)}),
        Driver("node", "postgresjs3", "DATABASE_URL_POSTGRESJS", {"NODE_EXTRA_CA_CERTS": str(CA)}),
        Driver("java", "jdbc", "JDBC_DATABASE_URL"),
        Driver("go", "pgx"),
    ],
    "mysql": [
        Driver("python", "sqlalchemy", "DATABASE_URL_PYMYSQL"),
        Driver("python", "django", "DATABASE_URL_DJANGO", wrong_name="certificate verify failed"),
        Driver("node", "mysql2", "DATABASE_URL_MYSQL2"),
        Driver("node", "knex", "DATABASE_URL_MYSQL2"),
        Driver("node", "sequelize", "DATABASE_URL_SEQUELIZE"),
        Driver("java", "jdbc", "JDBC_DATABASE_URL", JVM_TRUST),
        Driver("go", "mysql", "DATABASE_URL_GO", {"SSL_CERT_DIR": str(CA.parent)}),
    ],
    "mongodb": [
        Driver("python", "pymongo"),
        Driver("node", "mongodb"),
        Driver("java", "mongodb", variables=JVM_TRUST),
        Driver("go", "mongodb"),
    ],
}


def mount_ca(secret: Secret) -> None:
    CA.parent.mkdir(parents=True, exist_ok=True)
    CA.write_text(secret["ca.crt"])
    run("keytool", "-importcert", "-noprompt", "-file", CA, "-keystore", TRUSTSTORE, "-storepass", "changeit")


def run_with(variables: dict[str, str], *command: object) -> str:
    """Runs a client without this machine's variables, such as PGSSLMODE or SSL_CERT_FILE."""
    assignments = [f"{name}={value}" for name, value in {"PATH": os.environ["PATH"], **variables}.items()]
    return run("timeout", "--verbose", 180, "env", "-i", "HOME=/run", *assignments, *command)


class Applications:
    def __init__(self) -> None:
        python, node, java, go = (run(CLIENTS / "install.sh", name) for name in ["python", "node", "java", "go"])
        self.python = f"{python}/bin/python3"
        self.commands = {
            "python": [self.python, CLIENTS / "client.py"],
            "node": ["env", f"NODE_PATH={node}/node_modules", "node", CLIENTS / "client.js"],
            "java": ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{java}:{java}/*", "Client"],
            "go": [f"{go}/client"],
        }

    def commit(self, driver: Driver, secret: Secret) -> None:
        assert driver.entry in secret.keys()
        run_with(secret | driver.variables, *self.commands[driver.language], driver.name, driver.entry)

    def assert_refuses_name(self, driver: Driver, secret: Secret) -> None:
        error = refusal(self.commit, driver, secret)
        assert error, f"{driver} accepted a certificate without the host's name"
        assert re.search(driver.wrong_name or WRONG_NAME[driver.language], error), error
