#!/bin/sh
# sign.sh KEY [FOLDER]: signs the packages in FOLDER with KEY, a secret key in gpg's keyring, in place of any former
# signature. Adds the public key, and signed checksums of all files. Without FOLDER, it only checks the key.
set -eu
umask 022
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

die() {
	printf 'release: %s\n' "$*" >&2
	exit 1
}

# detached SIGNATURE FILE [OPTION...]
detached() {
	signature=$1
	signed=$2
	shift 2
	gpg --yes --local-user "$key" --digest-algo sha256 --output "$signature" "$@" --detach-sign "$signed"
}

# Enterprise Linux 8 and SLES 15 have rpm 4.14, whose own signatures cover the payload too; --rpmv3 adds that kind.
sign_rpm() {
	rpmsign --delsign "$1" >/dev/null
	rpmsign --addsign --rpmv3 --define "__gpg $(command -v gpg)" --define "_gpg_name $key" \
		--define '_gpg_digest_algo sha256' "$1" >/dev/null
}

# This is the format that debsig-verify checks.
sign_deb() {
	ar d "$1" _gpgorigin
	ar p "$1" >"$scratch/members"
	detached "$scratch/_gpgorigin" "$scratch/members" --no-armor
	ar q "$1" "$scratch/_gpgorigin"
}

key=${1-}
[ -n "$key" ] || die "usage: sign.sh KEY [FOLDER]"
detached "$scratch/trial" /dev/null --status-file "$scratch/status" ||
	die "gpg cannot sign with '$key': name a key of 'gpg --list-secret-keys'; 'gpg --import FILE' adds one"
# A name may match several keys, so the fingerprint of the one that has signed takes its place. Algorithm 1 is RSA.
key=$(awk '$2 == "SIG_CREATED" && $4 == 1 { print $8 "!" }' "$scratch/status")
[ -n "$key" ] || die "'$1' is not an RSA key, which the rpm of Enterprise Linux 8 and SLES 15 needs:" \
	"'gpg --quick-generate-key NAME rsa4096 sign' makes one"
[ $# -gt 1 ] || exit 0

folder=$2
[ -d "$folder" ] || die "'$folder' is not a folder: specify the folder with the packages"
for file in "$folder"/*; do
	case $file in
	*.rpm) sign_rpm "$file" ;;
	*.deb) sign_deb "$file" ;;
	esac
done
gpg --armor --export-options export-minimal --export "$key" >"$folder/collective-key.asc"
rm -f "$folder/SHA256SUMS" "$folder/SHA256SUMS.asc"
(cd "$folder" && sha256sum -- *) >"$scratch/SHA256SUMS"
mv "$scratch/SHA256SUMS" "$folder"
detached "$folder/SHA256SUMS.asc" "$folder/SHA256SUMS" --armor
echo "release: signed with ${key%!}"
