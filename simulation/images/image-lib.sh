# shellcheck shell=bash
# Builds the layers that the test images share, from the packages of this machine's Debian release. Needs root and python3.
# The layers are kept in IMAGE_CACHE. Delete that directory to rebuild them.
set -euo pipefail
umask 022
IMAGES=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
CACHE=$(realpath -m "${IMAGE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/pilotmesh/images}")
export SOURCE_DATE_EPOCH=1767225600 LC_ALL=C
mkdir -p "$CACHE"/{layers,debs/partial,apt,tree}

BASE_PACKAGES=(base-files base-passwd bash ca-certificates coreutils curl dash debianutils diffutils findutils grep gzip
  hostname iproute2 libc-bin mawk ncurses-base netbase procps sed tar tini tzdata util-linux)
# Dependencies that only Java's desktop support and package management use.
OMITTED='libcups2|libavahi-.*|libdbus-.*|libglib2.0-0|libharfbuzz0b|libgraphite2-3|libfontconfig1|fontconfig-config'
OMITTED+='|fonts-dejavu-core|libfreetype6|libpng16-16|libjpeg62-turbo|liblcms2-2|libpcsclite1|libnss3|libnspr4'
OMITTED+='|perl|perl-.*|libperl.*|lib.*-perl|usrmerge|usr-is-merged|debconf|dpkg|adduser|init-system-helpers|ucf|sensible-utils'

mk() { python3 "$IMAGES/mkimage.py" "$@"; }

# These three print the path of the cached layer $1, test whether it exists, and build it from mkimage.py's options.
layer() { echo "$CACHE/layers/$1.gzip"; }
have() { [ -s "$(layer "$1")" ] && [ -s "$(layer "$1").json" ]; }
save() { mk - - "${@:2}" --save-layer "$(layer "$1")" >&2; }

# Runs apt-get as if no package were installed.
empty_apt() {
  : >"$CACHE/apt/status"
  apt-get -q -o Dir::State::status="$CACHE/apt/status" -o Dir::Cache="$CACHE/apt" -o Dir::Cache::archives="$CACHE/debs/" \
    -o Debug::NoLocking=1 -o APT::Install-Recommends=false -o APT::Sandbox::User=root "$@"
}

# Usage: closure PACKAGE...
# Prints NAME=VERSION for the packages and their dependencies.
closure() {
  empty_apt --simulate install "$@" | sed -n 's/^Inst \([^ ]*\) (\([^ ]*\).*/\1=\2/p' | grep -Ev "^($OMITTED)=" | sort
}

# Usage: package_file NAME=VERSION
# Prints the path of the package, and fails if it has not been downloaded.
package_file() {
  local version=${1#*=}
  compgen -G "$CACHE/debs/${1%%=*}_${version//:/%3a}_*.deb"
}

# Usage: unpack TREE NAME=VERSION...
# Extracts packages without running their scripts, and lists them in /etc/image-packages.
unpack() {
  local tree=$1 package directory missing=()
  shift
  for package; do
    package_file "$package" >/dev/null || missing+=("$package")
  done
  if [ ${#missing[@]} -gt 0 ]; then (cd "$CACHE/debs" && empty_apt download "${missing[@]}" >/dev/null); fi
  for directory in bin sbin lib lib64; do
    mkdir -p "$tree/usr/$directory"
    [ -e "$tree/$directory" ] || ln -s "usr/$directory" "$tree/$directory"
  done
  for package; do
    dpkg-deb --fsys-tarfile "$(package_file "$package")" | tar -x -C "$tree" --numeric-owner --keep-directory-symlink \
      --exclude=./usr/share/{man,info,locale,lintian,bash-completion}/'*' --exclude='./usr/lib/x86_64-linux-gnu/gconv/*' \
      --exclude='./usr/share/doc/*/'{changelog,NEWS,README,examples/}'*'
    echo "$package" >>"$tree/etc/image-packages"
  done
  # A tree without libraries has nothing to index.
  ldconfig -r "$tree" 2>/dev/null || true
}

# Usage: add_packages TREE [PACKAGE...]
# Extracts what the tree lacks of the base packages, these packages and their dependencies.
add_packages() {
  local wanted packages
  # The mirror drops superseded packages, so an old index names files that are gone.
  apt-get -qq update >&2 || echo "cannot update all package lists: using those that exist" >&2
  wanted=$(closure "${BASE_PACKAGES[@]}" "${@:2}")
  mapfile -t packages < <(comm -13 <(sort "$1/etc/image-packages") - <<<"$wanted")
  unpack "$1" "${packages[@]}"
}

# Usage: in_root TREE COMMAND...
in_root() {
  # shellcheck disable=SC2016 # The arguments are the inner shell's.
  unshare --mount --pid --fork sh -c 'mount -t proc proc "$1/proc" && mount --rbind /dev "$1/dev" && exec chroot "$@"' sh "$@"
}

# Usage: copy_tree LAYER TREE
# The copy consists of hard links, so replace its files instead of editing them.
copy_tree() {
  rm -rf "$2"
  cp -al "$CACHE/tree/$1" "$2"
  cp --remove-destination "$CACHE/tree/$1/etc/image-packages" "$2/etc"
}

base_layer() {
  local tree=$CACHE/tree/base
  if have base && [ -d "$tree" ]; then return; fi
  rm -rf "$tree"
  mkdir -p "$tree/etc"
  : >"$tree/etc/image-packages"
  add_packages "$tree"
  # The rest is what the packages' scripts would do.
  mkdir -p "$tree"/{proc,sys,dev,run,root,home,tmp,mnt,opt,srv,var/{tmp,log,lib},usr/local/bin,etc/ssl/certs}
  chmod 1777 "$tree/tmp" "$tree/var/tmp"
  chmod 700 "$tree/root"
  [ -e "$tree/var/run" ] || ln -s /run "$tree/var/run"
  cp "$tree/usr/share/base-passwd/passwd.master" "$tree/etc/passwd"
  cp "$tree/usr/share/base-passwd/group.master" "$tree/etc/group"
  cp "$tree/usr/share/libc-bin/nsswitch.conf" "$tree/etc"
  ln -sf mawk "$tree/usr/bin/awk"
  [ -e "$tree/usr/bin/which" ] || ln -s which.debianutils "$tree/usr/bin/which"
  awk '{ print }' "$tree"/usr/share/ca-certificates/mozilla/*.crt >"$tree/etc/ssl/certs/ca-certificates.crt"
  save base --tree "$tree"
}

# Java 17, in /opt/java/openjdk as in the official images.
jre17_layer() {
  local tree=$CACHE/tree/jre17 home=/usr/lib/jvm/java-17-openjdk-amd64
  base_layer
  if have jre17 && [ -d "$tree" ]; then return; fi
  copy_tree base "$tree"
  add_packages "$tree" openjdk-17-jre-headless
  mkdir -p "$tree/opt/java" "$tree/etc/ssl/certs/java"
  ln -sf "$home"/bin/{java,keytool} "$tree/usr/bin"
  ln -s "$home" "$tree/opt/java/openjdk"
  in_root "$tree" java -Xshare:dump >/dev/null || echo "the image has no class data archive, so Java starts more slowly" >&2
  awk -v tmp="$tree/tmp" '/BEGIN CERT/ { n++ } { print > (tmp "/ca" n ".pem") }' "$tree/etc/ssl/certs/ca-certificates.crt"
  find "$tree/tmp" -name 'ca*.pem' -printf '+/tmp/%f\n' |
    in_root "$tree" java -Xmx64m -jar /usr/share/ca-certificates-java/ca-certificates-java.jar -storepass changeit >/dev/null ||
    echo "the image has no Java trust store" >&2
  find "$tree/tmp" -mindepth 1 -delete
  save jre17 --tree "$tree" --minus "$CACHE/tree/base"
}

# Usage: user_files TREE NAME ID HOME
# Writes the base layer's /etc/passwd and /etc/group, with one more user.
user_files() {
  mkdir -p "$1/etc"
  cp "$CACHE"/tree/base/etc/{passwd,group} "$1/etc"
  echo "$2:x:$3:$3::$4:/bin/bash" >>"$1/etc/passwd"
  echo "$2:x:$3:" >>"$1/etc/group"
}

# Usage: maven_fetch DIRECTORY GROUP ARTIFACT VERSION TYPE
# Downloads an artifact and its runtime dependencies.
maven_fetch() {
  mkdir -p "$1"
  cat >"$1/pom.xml" <<END
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.pilotmesh</groupId><artifactId>fetch</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>$2</groupId><artifactId>$3</artifactId><version>$4</version><type>$5</type></dependency>
  </dependencies>
</project>
END
  mvn -q -B -f "$1/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
    -DincludeScope=runtime -DoutputDirectory="$1" >&2
  rm "$1/pom.xml"
}
