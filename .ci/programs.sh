# Installs the programs that the system tier runs against, and exports where they are. `.ci/run` and `.ci/nightly` source this file.

# Installs packages of the system. The user of a hosted runner is not root, but has sudo without a
# password. On other machines the script does not raise its own privileges.
install_package() {
  local apt=(apt-get)
  if [ "$EUID" -ne 0 ]; then
    [ "${GITHUB_ACTIONS:-}" = true ] || return 1
    apt=(sudo -n apt-get)
  fi
  { "${apt[@]}" update -qq && "${apt[@]}" install -y -qq "$@"; } >/dev/null 2>&1
}

# The tests of s3:// need rclone 1.65 or later, and say that they are skipped without it.
if ! rclone serve s3 --help 2>/dev/null | grep -q -- --auth-key && command -v micromamba >/dev/null; then
  tools="${XDG_CACHE_HOME:-$HOME/.cache}/hutch/rclone"
  [ -x "$tools/bin/rclone" ] || micromamba create -q -y -p "$tools" -c conda-forge rclone ||
    echo "rclone could not be installed" >&2
  export HUTCH_RCLONE="$tools/bin/rclone"
fi

# SeaweedFS is the second real server of those tests.
if ! command -v weed >/dev/null && command -v micromamba >/dev/null; then
  tools="${XDG_CACHE_HOME:-$HOME/.cache}/hutch/seaweedfs"
  [ -x "$tools/bin/weed" ] || micromamba create -q -y -p "$tools" -c conda-forge 'seaweedfs=4.18' ||
    echo "SeaweedFS could not be installed" >&2
  export HUTCH_WEED="$tools/bin/weed"
fi

# The differential test needs a real redis-server: Debian's, or else that of conda-forge.
if ! command -v redis-server >/dev/null; then
  tools="${XDG_CACHE_HOME:-$HOME/.cache}/hutch/redis"
  install_package redis-server ||
    [ -x "$tools/bin/redis-server" ] ||
    micromamba create -q -y -p "$tools" -c conda-forge 'redis-server=7.2' ||
    echo "redis-server could not be installed" >&2
  command -v redis-server >/dev/null || PATH="$PATH:$tools/bin"
fi

# The test of docs/python.md needs Python with requests: Debian's, or else that of conda-forge.
if ! python3 -c 'import requests' 2>/dev/null; then
  tools="${XDG_CACHE_HOME:-$HOME/.cache}/hutch/python"
  if install_package python3-requests; then
    export HUTCH_PYTHON=/usr/bin/python3
  else
    [ -x "$tools/bin/python3" ] || micromamba create -q -y -p "$tools" -c conda-forge python requests ||
      echo "Python with requests could not be installed" >&2
    export HUTCH_PYTHON="$tools/bin/python3"
  fi
fi

# The tests behind a proxy need nginx: Debian's, or else that of conda-forge. Debian's package is only
# unpacked, because installing it would start a service on port 80.
if ! command -v nginx >/dev/null; then
  tools="${XDG_CACHE_HOME:-$HOME/.cache}/hutch/nginx"
  unpack_nginx() (
    # Without names, this only refreshes the lists. Those of the machine may do if it cannot.
    install_package || true
    mkdir -p "$tools/debian" && cd "$tools/debian" && apt-get download -qq nginx &&
      dpkg-deb -x nginx_*.deb . && usr/sbin/nginx -v
  )
  if "$tools/debian/usr/sbin/nginx" -v 2>/dev/null || unpack_nginx >/dev/null 2>&1; then
    PATH="$PATH:$tools/debian/usr/sbin"
  else
    [ -x "$tools/conda/bin/nginx" ] || micromamba create -q -y -p "$tools/conda" -c conda-forge nginx ||
      echo "nginx could not be installed" >&2
    PATH="$PATH:$tools/conda/sbin:$tools/conda/bin"
  fi
fi
