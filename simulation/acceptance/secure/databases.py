"""How the scenarios talk to each database."""

from dataclasses import dataclass, field

CA = "/etc/pilot/tls/client/ca.crt"
SMALL_JVM = {"heap": "300M", "jvmOptions": ["-XX:TieredStopAtLevel=1", "-XX:-AlwaysPreTouch"]}


@dataclass(frozen=True)
class Database:
    port: int
    # Arguments of `pilot connect`. KEY stands for a word that `read` then prints.
    create: str
    write: str
    read: str
    # Commands in a member's container, each with a part of the refusal. HOST stands for the Service.
    without_password: tuple[str, str]
    without_tls: tuple[str, str]
    # A shell command in an application's pod, which has only the user's Secret. It prints 42.
    application: str = ""
    starttls: str = ""
    values: dict[str, object] = field(default_factory=dict)


SQL = ("-c 'CREATE TABLE t (k varchar(60) PRIMARY KEY)'", "-c \"INSERT INTO t VALUES ('KEY')\"", "-c 'SELECT k FROM t'")
SEARCH = Database(
    9200,
    """-c 'PUT /t {"settings": {"auto_expand_replicas": "0-1"}}' -- --fail""",
    "-c 'PUT /t/_doc/KEY?refresh=true {}' -- --fail",
    "-c 'GET /t/_search?size=1000' -- --fail",
    ("curl -sSfk https://HOST:9200", "401"),
    ("curl -sSf http://HOST:9200", "Empty reply"),
    values={**SMALL_JVM, "settings": {"cluster.routing.allocation.disk.threshold_enabled": False}},
)

DATABASES = {
    "postgresql": Database(
        5432,
        *SQL,
        ("psql -w postgresql://app@HOST/app", "no password supplied"),
        ("psql -w postgresql://app:PASSWORD@HOST/app?sslmode=disable", "no encryption"),
        application='psql "$DATABASE_URL" -c "SELECT 6 * 7"',
        starttls="-starttls postgres",
    ),
    "mysql": Database(
        3306,
        *SQL,
        ("mysql -h HOST -u app", "Access denied"),
        ("mysql -h HOST -u app -pPASSWORD --ssl-mode=DISABLED --get-server-public-key", "3159"),
        application='mysql -h "$host" -u "$username" -p"$password" "$database" -e "SELECT 6 * 7"'
        " --ssl-mode=VERIFY_IDENTITY --ssl-ca=/etc/database/orders/ca.crt",
        starttls="-starttls mysql",
    ),
    "mongodb": Database(
        27017,
        "-c 'db.createCollection(\"t\")'",
        "-c 'db.t.insertOne({_id: \"KEY\"})'",
        "-c 'db.t.distinct(\"_id\").join()'",
        (
            f"env HOME=/tmp mongosh --host HOST --tls --tlsCAFile {CA} --eval 'db.t.findOne()'",
            "requires authentication",
        ),
        ("env HOME=/tmp mongosh mongodb://HOST/?serverSelectionTimeoutMS=2000 --eval 1", "MongoServerSelectionError"),
        application='HOME=/tmp mongosh "$DATABASE_URL" --quiet --eval "db.t.findOne(); 6 * 7"',
    ),
    "etcd": Database(
        2379,
        "",
        "-- put KEY 1",
        "-- get --prefix key",
        (f"etcdctl --endpoints=https://HOST:2379 --cacert={CA} get key", "user name is empty"),
        ("etcdctl --endpoints=http://HOST:2379 get key", "deadline exceeded"),
    ),
    "cassandra": Database(
        9042,
        "-c \"CREATE KEYSPACE IF NOT EXISTS s WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};"
        ' CREATE TABLE IF NOT EXISTS s.t (k text PRIMARY KEY)" -- --connect-timeout=60 --request-timeout=60',
        "-c \"INSERT INTO s.t (k) VALUES ('KEY')\" -- --connect-timeout=60",
        "-c 'SELECT k FROM s.t' -- --connect-timeout=60",
        ("env SSL_VALIDATE=false cqlsh --ssl HOST -e 'SHOW VERSION'", "requires authentication"),
        ("cqlsh HOST -u admin -p PASSWORD -e 'SHOW VERSION'", "Unable to connect"),
        values={**SMALL_JVM},
    ),
    "opensearch": SEARCH,
    "elasticsearch": SEARCH,
}
