# shellcheck shell=sh
# Precedes a database's `check.sh`, which defines `check` and `count_foreign_accounts`. They run beside the original server, and
# change nothing. Each printed line refuses the adoption, unless it begins with "warning: ".
#
# They get the variables of prelude.sh, except for its last two, and these:
# ARGUMENTS, MOUNTS           the container's command line and mount paths, as the manifest has them
# HAS_LOGIN                   whether the server will demand passwords
# PILOT_USER                  from --credentials-secret
# ADMIN_USER, ADMIN_PASSWORD  from --superuser-secret
# AUTHORITY                   ca.crt of --tls-secret
#
# A database's `members.sh` defines only `check`, and also gets what a member with a pilot would connect with:
# MEMBER_HOSTS, MEMBER_KEY and its KEY_SECRET, PILOT_PASSWORD, CERTIFICATE and CERTIFICATE_KEY.
set -eu

# An undo deletes these entries, so none may be the user's.
check_unused() {
  for entry in "$@"; do
    if [ -e "$VOLUME/$entry" ]; then
      echo "$VOLUME/$entry exists, and the pilots need that name: delete it only if earlier pilots have left it"
    fi
  done
}

check_has() {
  [ -e "$DATA/$1" ] || echo "$DATA has no $1, so the data is elsewhere and a restart may lose it"
}

# Usage: check_arguments PROGRAM [FLAG...]
# The pilot keeps only the manifest's arguments, and has the effect of these flags. A value may be a password.
check_arguments() {
  for process in /proc/[0-9]*; do
    words=$(tr '\n\0' ' \n' 2>/dev/null <"$process/cmdline") || continue
    printf '%s\n' "$words" | head -n 1 | grep -qxE "([^ ]*/)?$1" || continue
    printf '%s\n' "$words" | sed -n '1d; /^-c$/d; s/=.*//p; t; /^-/p' | while read -r name; do
      case "$ARGUMENTS $*" in
        *"$name"*) ;;
        *) echo "the server runs with $name, which the manifest does not show and a pilot would drop: write it into args" ;;
      esac
    done
  done | sort -u
}

# The pilots set their account's password and rights.
check_pilot_user() {
  [ "${PILOT_USER:-$LOGIN}" != "$LOGIN" ] || return 0
  case $(count_foreign_accounts 2>/dev/null) in
    0) ;;
    [1-9]*) echo "--credentials-secret names $PILOT_USER, which is an account of yours: name a new one, or omit the flag" ;;
    *) echo "the container's variables give no login to check that the account $PILOT_USER is new: omit --credentials-secret" ;;
  esac
}

refuse_superuser() {
  echo "--superuser-secret does not log in as a superuser, and would replace the password and rights of $ADMIN_USER:" \
    "correct the Secret, name a new account, or omit the flag"
}

check_server() {
  check_unused pilot launcher
  check_pilot_user
  check
}
