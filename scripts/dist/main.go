package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"warren/fleet/update"
)

type options struct {
	version string
	epoch   int64
	from    string
	to      string
	nfpm    string
	device  string   // the folder of the small binaries; empty makes no small packages
	restic  string   // the folder of the restics; empty makes no package of them
	windows string   // the program for Windows; empty makes nothing for Windows
	macOS   string   // the folder of the programs for macOS; empty makes nothing for macOS
	sign    []string // options of osslsigncode sign
}

func main() {
	var o options
	flag.StringVar(&o.version, "version", "", "what git describe says of the commit")
	flag.Int64Var(&o.epoch, "epoch", 0, "the `second` that all files are of: SOURCE_DATE_EPOCH")
	flag.StringVar(&o.from, "from", "bin/dist", "`folder` of the binaries, as ARCH/warren")
	flag.StringVar(&o.to, "to", "dist", "`folder` for what is made; what is there goes")
	flag.StringVar(&o.nfpm, "nfpm", ".bin/nfpm", "the program that makes deb and rpm")
	flag.StringVar(&o.windows, "windows", "", "warren.exe, for an MSI and a zip; what follows -- are options of osslsigncode sign")
	flag.StringVar(&o.macOS, "macos", "", "`folder` with ARCH/warren for macOS")
	flag.StringVar(&o.restic, "restic", "", "`folder` with restic-OS-ARCH, for the package warren-restic")
	flag.StringVar(&o.device, "device", "", "`folder` with the small ARCH/warren")
	key := flag.String("release", "", "make no packages, but sign those that are there with the gpg key of this `fingerprint`")
	flag.Parse()
	o.sign = flag.Args()
	var err error
	if *key == "" {
		err = dist(o)
	} else {
		err = publisher{key: *key, from: filepath.Clean(o.to), when: time.Now()}.publish()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

// arches are what is made, by Go's names.
func arches() []string { return []string{"amd64", "arm64"} }

func dist(o options) error {
	if o.epoch <= 0 {
		return fmt.Errorf("no time to give the files; try: SOURCE_DATE_EPOCH=$(git log -1 --format=%%ct) make dist")
	}
	when := time.Unix(o.epoch, 0).UTC()
	version, err := packageVersion(o.version, when)
	if err != nil {
		return err
	}
	if !slices.Contains(arches(), runtime.GOARCH) || runtime.GOOS != "linux" {
		return fmt.Errorf("this machine is %s/%s, and the program has to run here to write its man pages; try: on linux/amd64 or linux/arm64", runtime.GOOS, runtime.GOARCH)
	}
	scratch, err := os.MkdirTemp("", "warren-dist")
	if err != nil {
		return fmt.Errorf("make room: %w", err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	share := filepath.Join(scratch, "share")
	here := filepath.Join(o.from, runtime.GOARCH, "warren")
	if out, err := exec.Command(here, "manual", share).CombinedOutput(); err != nil { //nolint:noctx // ends by itself
		return fmt.Errorf("write man pages: %w\n%s", err, out)
	}
	if err := errors.Join(emptyFolder(o.to), emptyFolder(o.imageFolder())); err != nil {
		return err
	}
	for _, arch := range arches() {
		r := release{options: o, version: version, when: when, system: "linux", arch: arch, share: share, scratch: filepath.Join(scratch, arch)}
		if err := r.make(); err != nil {
			return fmt.Errorf("%s: %w", arch, err)
		}
	}
	if o.device != "" {
		r := release{options: o, version: version, when: when, system: "linux", share: share, scratch: filepath.Join(scratch, "device")}
		if err := r.makeDeviceFolder(); err != nil {
			return fmt.Errorf("small packages: %w", err)
		}
	}
	if o.windows != "" {
		r := release{options: o, version: version, when: when, system: "windows", arch: "amd64", scratch: filepath.Join(scratch, "windows")}
		if err := r.makeWindows(); err != nil {
			return fmt.Errorf("windows: %w", err)
		}
	}
	if o.macOS != "" {
		r := release{options: o, version: version, when: when, system: "darwin", scratch: filepath.Join(scratch, "macos")}
		if err := r.makeMacFolder(); err != nil {
			return fmt.Errorf("macOS: %w", err)
		}
	}
	if o.restic != "" {
		r := release{options: o, version: version, when: when, arch: "all", scratch: filepath.Join(scratch, "restic")}
		if err := r.makeResticFolder("tools/restic"); err != nil {
			return fmt.Errorf("restic: %w", err)
		}
	}
	return errors.Join(sums(o.to), sums(o.imageFolder()))
}

// emptyFolder makes a folder, or removes all that is in it.
func emptyFolder(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("clear: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("make folder: %w", err)
	}
	return nil
}

// packageVersion turns what git describe says into a version that dpkg and rpm
// order as it came about: 1.2.3 < 1.2.3+5.gabc, 1.2.3~rc1 < 1.2.3.
func packageVersion(described string, when time.Time) (string, error) {
	if tagged := update.PackageForm(described); tagged != "" {
		return tagged, nil
	}
	if !regexp.MustCompile(`^[0-9a-f]{7,40}(-dirty)?$`).MatchString(described) {
		return "", fmt.Errorf("%q is no version; try: VERSION=v1.2.3 make dist", strings.TrimSuffix(described, "-dirty"))
	}
	return "0.0.0+" + when.Format("20060102.150405") + ".g" + strings.Replace(described, "-", ".", 1), nil
}

const sumsFile = "SHA256SUMS"

// sums writes SHA256SUMS, as sha256sum -c reads it.
func sums(dir string) error {
	text, err := sumsOf(dir)
	if err != nil {
		return err
	}
	return write(filepath.Join(dir, sumsFile), text)
}

func sumsOf(dir string) (text []byte, err error) {
	list, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		return nil, fmt.Errorf("sum up: %w", err)
	}
	for _, e := range list {
		if e.Name() == sumsFile {
			continue
		}
		sum, err := sumOf(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		text = fmt.Appendf(text, "%x  %s\n", sum, e.Name())
	}
	return text, nil
}

func sumOf(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("sum up: %w", err)
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return nil, fmt.Errorf("sum up %s: %w", path, err)
	}
	return h.Sum(nil), nil
}

func write(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("make folder: %w", err)
	}
	if err := os.WriteFile(path, text, 0o644); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}
