# ubuntu-stand-in.sh - sourced by try-minimal. It makes the Debian 12 in $root look like an old Ubuntu to bootstrap.
#
# The system gets Ubuntu's os-release, a user with sudo, a libraft that is too old, and a local mirror with Ubuntu's
# origin, suites and component. That mirror has only the source of libraft, and is signed with a key that is made here.
# All packages are still Debian's, so this cannot show that the real Ubuntu has these names. Needs gpg.
# shellcheck shell=sh disable=SC2154

# stand_in_sums FILE...: prints them as the indexes of apt list them.
stand_in_sums() {
    for file in "$@"; do
        echo " $(sha256sum "$file" | cut -d ' ' -f 1) $(wc -c <"$file") $file"
    done
}

# stand_in_suite SUITE INDEX: makes a signed suite. Standard input is its only index.
stand_in_suite() (
    mkdir -p "$root/srv/ubuntu/dists/$1/${2%/*}"
    cd "$root/srv/ubuntu/dists/$1" || exit
    cat >"$2"
    printf '%s\n' 'Origin: Ubuntu' "Suite: $1" "Codename: $1" "Date: $(date -Ru)" 'Components: universe' \
        "Architectures: $architecture" SHA256: "$(stand_in_sums "$2")" | gpg --batch --quiet --clearsign >InRelease
)

stand_in_mirror() (
    export GNUPGHOME="$work/gnupg"
    mkdir -m 700 "$GNUPGHOME"
    trap 'gpgconf --kill gpg-agent' EXIT
    gpg --batch --quiet --passphrase '' --quick-generate-key 'stand-in for Ubuntu' ed25519 sign
    keyring=/usr/share/keyrings/ubuntu-archive-keyring.gpg
    gpg --export >"$root$keyring"

    list=$root/etc/apt/sources.list.d/ubuntu.list
    mkdir -p "$root/srv/ubuntu/pool"
    cd "$root/srv/ubuntu/pool" || exit
    echo "deb-src $mirror trixie main" >"$list"
    inside "$root" sh -c 'cd /srv/ubuntu/pool && apt-get -q update && apt-get -q source --download-only --only-source raft' \
        >"$work/log" 2>&1 || die "could not get the source of libraft: $(tail "$work/log")"

    architecture=$(dpkg --print-architecture)
    printf '%s\n' 'Package: raft' 'Binary: libraft-dev' 'Version: 0.22.1-1build1' 'Directory: pool' Checksums-Sha256: \
        "$(stand_in_sums raft_*)" | stand_in_suite resolute universe/source/Sources
    # apt ignores an empty index.
    printf '%s\n' 'Package: stand-in' 'Version: 1' 'Architecture: all' | stand_in_suite noble "universe/binary-$architecture/Packages"
    echo "deb [signed-by=$keyring] copy:/srv/ubuntu noble universe" >"$list"
)

stand_in_make() {
    command -v gpg >/dev/null || die 'gpg is not installed'
    stand_in_mirror
    minimal_install "$root" libraft-dev sudo
    printf '%s\n' 'PRETTY_NAME="A stand-in for Ubuntu"' ID=ubuntu ID_LIKE=debian 'VERSION_ID="24.04"' VERSION_CODENAME=noble \
        UBUNTU_CODENAME=noble >"$root/usr/lib/os-release"
    inside "$root" useradd --create-home "$user"
    printf '%s\n' 'Defaults !fqdn' "$user ALL=(root) NOPASSWD: ALL" >"$root/etc/sudoers.d/$user"
    inside "$root" chown -R "$user:" /srv/copse
}

# After a build.
stand_in_check() {
    grep -q 'copy:/srv/ubuntu' "$root/srv/copse/build/libraft/source.list" || die "libraft did not come from Ubuntu's mirror"
    ! inside "$root" ldd /srv/copse/build/src/copse | grep libraft || die 'libraft is not linked statically'
    ! find "$root/srv/copse" -user root | grep . || die 'root has written into the tree'
    echo "the user has built libraft from the source in Ubuntu's mirror"
}
