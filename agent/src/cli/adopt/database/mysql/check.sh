# shellcheck shell=sh

check() {
  check_has mysql.ibd
  if mysqld --version | grep -qE ' Ver (5\.|8\.[0-3]\.)'; then echo "the server is older than 8.4: upgrade it first"; fi
  check_arguments mysqld
  check_image_files
  check_superuser
}

# The pilot copies only the option files that are mounted. The listed options are those of the official image.
check_image_files() {
  for file in /etc/my.cnf /etc/mysql/my.cnf /etc/mysql/conf.d/*.cnf; do
    [ -f "$file" ] || continue
    for mount in $MOUNTS; do
      case $file/ in "${mount%/}"/*) continue 2 ;; esac
    done
    awk -F '[ \t\r=]+' '{ sub(/^[ \t]+/, "") } /^\[/ { own = /^\[(mysqld|server)[]-]/ } own && /^[a-z]/ { print $1 }' "$file" |
      grep -vxE 'host.cache.size|skip.name.resolve|datadir|socket|secure.file.priv|user|pid.file' |
      while read -r name; do
        echo "the image's $file sets $name, which a pilot would drop: mount that file from a ConfigMap"
      done
  done
}

# Usage: query_as USER PASSWORD STATEMENT
query_as() {
  MYSQL_PWD=$2 mysql --host=localhost --user="$1" --connect-timeout=10 --batch --skip-column-names -e "$3" 2>/dev/null
}

# Usage: count_accounts NAME CONDITION
count_accounts() {
  statement="SELECT count(*) FROM mysql.user u WHERE user = x'$(printf %s "$1" | od -An -v -tx1 | tr -d ' \n')' AND $2"
  query_as root "${MYSQL_ROOT_PASSWORD:-$(cat "${MYSQL_ROOT_PASSWORD_FILE:-/dev/null}")}" "$statement" ||
    query_as "${ADMIN_USER:-root}" "$ADMIN_PASSWORD" "$statement"
}

# An undo leaves the pilots' account, which administers the group but cannot change rows.
count_foreign_accounts() {
  count_accounts "$PILOT_USER" "(Delete_priv = 'Y' OR NOT EXISTS \
    (SELECT 1 FROM mysql.global_grants g WHERE g.user = u.user AND g.host = u.host AND priv = 'GROUP_REPLICATION_ADMIN'))"
}

check_superuser() {
  [ -n "$ADMIN_USER" ] || return 0
  [ "$(count_accounts "$ADMIN_USER" "(authentication_string <> '' OR user <> 'root')")" != 0 ] || return 0
  own="SELECT Create_user_priv FROM mysql.user WHERE concat(user, '@', host) = current_user()"
  [ "$(query_as "$ADMIN_USER" "$ADMIN_PASSWORD" "$own")" = Y ] || refuse_superuser
}
