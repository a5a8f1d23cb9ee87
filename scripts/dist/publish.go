package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// publisher signs what make dist has made, and builds repositories of it.
type publisher struct {
	// key is the fingerprint of a secret key that gpg has.
	key string
	// from is the folder of the full packages, beside which the others lie.
	from string
	// when dates the apt repositories. apt ignores one that is older than what it has seen.
	when time.Time
}

// publish writes the folder FROM-release, which is left as it was if anything fails.
func (p publisher) publish() error {
	if !regexp.MustCompile(`^[0-9A-Fa-f]{40}$`).MatchString(p.key) {
		return fmt.Errorf("%q is not the fingerprint of a key, which has 40 digits; try: gpg --list-secret-keys", p.key)
	}
	if _, err := runIn("", "gpg", "--list-secret-keys", p.key); err != nil {
		return fmt.Errorf("find the secret key: %w; try: gpg --list-secret-keys", err)
	}
	to := p.from + "-release"
	draft := to + ".part"
	if err := emptyFolder(draft); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(draft) }()
	if err := p.signSums(draft); err != nil {
		return err
	}
	// Both sizes are the package warren, so each needs repositories of its own.
	for size, folders := range map[string][]string{"full": {"", "-restic"}, "device": {"-device"}} {
		if err := p.makeApt(filepath.Join(draft, size, "apt"), folders); err != nil {
			return err
		}
		if err := p.makeRPM(filepath.Join(draft, size, "rpm"), folders); err != nil {
			return err
		}
	}
	return cmp.Or(os.RemoveAll(to), os.Rename(draft, to))
}

// signSums signs one list of the files of all folders, and exports the public key.
func (p publisher) signSums(dir string) error {
	var all []byte
	for _, suffix := range []string{"", "-device", "-macos", "-restic", "-container"} {
		folder := p.from + suffix
		noted, err := os.ReadFile(filepath.Join(folder, sumsFile))
		if err != nil {
			return fmt.Errorf("%w; try: make dist", err)
		}
		found, err := sumsOf(folder)
		if err != nil {
			return err
		}
		if !bytes.Equal(noted, found) {
			return fmt.Errorf("the files in %s are not those of its %s; try: make dist", folder, sumsFile)
		}
		all = append(all, found...)
	}
	if err := write(filepath.Join(dir, sumsFile), all); err != nil {
		return err
	}
	if err := p.gpg(dir, "--output", "warren.asc", "--export", p.key); err != nil {
		return err
	}
	return p.gpg(dir, "--detach-sign", sumsFile)
}

// makeApt writes a flat repository (https://wiki.debian.org/DebianRepository/Format).
func (p publisher) makeApt(dir string, folders []string) error {
	if _, err := p.collect(dir, folders, ".deb"); err != nil {
		return err
	}
	// Without --multiversion only one architecture is listed.
	index, err := runIn(dir, "dpkg-scanpackages", "--multiversion", ".")
	if err != nil {
		return err
	}
	release := fmt.Appendf(nil, "Origin: warren\nLabel: warren\nDate: %s\nSHA256:\n %x %d Packages\n",
		p.when.UTC().Format(time.RFC1123), sha256.Sum256(index), len(index))
	if err := cmp.Or(write(filepath.Join(dir, "Packages"), index), write(filepath.Join(dir, "Release"), release)); err != nil {
		return err
	}
	return p.gpg(dir, "--output", "InRelease", "--clearsign", "Release")
}

// makeRPM signs the packages as well as their list, since dnf checks only the former by default.
func (p publisher) makeRPM(dir string, folders []string) error {
	names, err := p.collect(dir, folders, ".rpm")
	if err != nil {
		return err
	}
	gpg, err := exec.LookPath("gpg") // Debian's rpm looks for gpg2
	if err != nil {
		return err
	}
	options := []string{"--addsign", "--define", "__gpg " + gpg, "--define", "_gpg_name " + p.key, "--digest-algo", "sha256"}
	if _, err := runIn(dir, "rpmsign", append(options, names...)...); err != nil {
		return err
	}
	if _, err := runIn(dir, "createrepo_c", "--no-database", "."); err != nil {
		return err
	}
	return p.gpg(dir, "--detach-sign", "repodata/repomd.xml")
}

// collect copies the packages of one format into dir, and returns their names.
func (p publisher) collect(dir string, folders []string, extension string) (names []string, err error) {
	for _, suffix := range folders {
		files, err := os.ReadDir(p.from + suffix)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			if filepath.Ext(file.Name()) != extension {
				continue
			}
			content, err := os.ReadFile(filepath.Join(p.from+suffix, file.Name()))
			if err != nil {
				return nil, err
			}
			if err := write(filepath.Join(dir, file.Name()), content); err != nil {
				return nil, err
			}
			names = append(names, file.Name())
		}
	}
	return names, nil
}

func (p publisher) gpg(dir string, args ...string) error {
	options := []string{"--armor", "--local-user", p.key, "--digest-algo", "SHA512"}
	if _, err := runIn(dir, "gpg", append(options, args...)...); err != nil {
		return fmt.Errorf("%w; try: again with a key that can sign, and for its passphrase with GPG_TTY=$(tty)", err)
	}
	return nil
}

// runIn returns what a program prints.
func runIn(dir, name string, args ...string) ([]byte, error) {
	cmd := exec.Command(name, args...) //nolint:noctx // ends by itself
	var said strings.Builder
	cmd.Dir = dir
	cmd.Stdin = os.Stdin // gpg finds its terminal by this
	cmd.Stderr = &said
	out, err := cmd.Output()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return nil, fmt.Errorf("%s is not installed; try: sudo scripts/setup.sh release", name)
	case err != nil:
		return nil, fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(said.String()))
	}
	return out, nil
}
