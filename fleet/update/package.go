package update

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// The formats of packages.
const (
	deb     = "deb"
	rpm     = "rpm"
	tarball = "tar"
	// zipped is the one for Windows.
	zipped = "zip"
)

// Where deb and rpm packages put the program and its unit.
const (
	packageProgram = "/usr/bin/warren"
	packageUnit    = "/usr/lib/systemd/system/warren.service"
)

// A small package is the package warren too, so that either replaces the other. Its revision
// sorts before that of the full package. SmallName begins its file's name, and a tarball's folder.
const (
	SmallName     = "warren-device"
	SmallRevision = "1~device"
)

// In bytes.
const (
	maxPackage = 256 << 20
	maxProgram = 1 << 30
	maxWindow  = 64 << 20
)

const zstdMagic = "\x28\xb5\x2f\xfd"

// Package is a deb, an rpm, a tarball or a zip of warren.
type Package struct {
	Version string
	// Arch is in Go's words.
	Arch, Format string
	// Sum is its SHA-256, hexadecimal.
	Sum  string
	Size int64
	// Small is a package without the telemetry and poller programs.
	Small bool
}

// ErrNoPackage is wrapped by the error about a file of another kind.
var ErrNoPackage = errors.New("it is not a deb, rpm, tar.gz or zip package of warren")

// Inspect reads what a package says of itself. The file's name does not matter.
func Inspect(name string) (Package, error) {
	f, err := os.Open(name)
	if err != nil {
		return Package{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	switch {
	case err != nil:
		return Package{}, err
	case !info.Mode().IsRegular():
		return Package{}, ErrNoPackage
	case info.Size() > maxPackage:
		return Package{}, fmt.Errorf("it is larger than %d MiB", maxPackage>>20)
	}
	found := false
	p, err := unpack(f, func(name string, _ int64, _ io.Reader) error {
		found = found || name == packageProgram
		return nil
	})
	switch {
	case err != nil:
		return p, err
	case !found || !validVersion(p.Version) || !validArch(p.Arch):
		return p, ErrNoPackage
	}
	p.Size = info.Size()
	p.Sum, err = sumOf(name)
	return p, err
}

func sumOf(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return hex.EncodeToString(h.Sum(nil)), err
}

// visitor gets a regular file of a package under the name that it has once installed.
type visitor func(name string, size int64, content io.Reader) error

// source is a package's file.
type source interface {
	io.ReadSeeker
	io.ReaderAt
}

// unpack shows a package's files to visit. It leaves Sum and Size empty.
func unpack(from source, visit visitor) (p Package, err error) {
	r := bufio.NewReader(from)
	switch magic, _ := r.Peek(8); {
	case bytes.HasPrefix(magic, []byte("!<arch>\n")):
		p, err = unpackDeb(r, visit)
	case bytes.HasPrefix(magic, []byte("\xed\xab\xee\xdb")):
		p, err = unpackRPM(r, visit)
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		p, err = unpackTarball(r, visit)
	case bytes.HasPrefix(magic, []byte("PK\x03\x04")):
		p, err = unpackZip(from, visit)
	default:
		return p, ErrNoPackage
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it is cut short")
	}
	return p, err
}

func decompress(compressed io.Reader) (io.Reader, error) {
	r := bufio.NewReader(compressed)
	if magic, _ := r.Peek(len(zstdMagic)); string(magic) == zstdMagic {
		// Without concurrency the decoder starts no goroutine, and need not be closed.
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		return io.LimitReader(z, 2*maxProgram), err
	}
	z, err := gzip.NewReader(r)
	if errors.Is(err, gzip.ErrHeader) {
		return nil, errors.New("it is not compressed with gzip or zstd, as the packages of make dist are")
	}
	return io.LimitReader(z, 2*maxProgram), err
}

func walkTar(compressed io.Reader, visit visitor) error {
	z, err := decompress(compressed)
	if err != nil {
		return err
	}
	for t := tar.NewReader(z); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, z) // gzip's checksum is at the end
			return err
		}
		if err == nil && h.Typeflag == tar.TypeReg {
			err = visit(path.Join("/", h.Name), h.Size, t)
		}
		if err != nil {
			return err
		}
	}
}

// unpackDeb follows deb(5) and ar(5).
func unpackDeb(r *bufio.Reader, visit visitor) (Package, error) {
	p := Package{Format: deb}
	fields := map[string]string{}
	control := func(name string, _ int64, content io.Reader) error {
		if name != "/control" {
			return nil
		}
		text, err := io.ReadAll(io.LimitReader(content, 64<<10))
		for line := range strings.Lines(string(text)) {
			field, value, _ := strings.Cut(line, ":")
			fields[field] = strings.TrimSpace(value)
		}
		return err
	}
	for skip := int64(len("!<arch>\n")); ; {
		var header [60]byte
		if err := skipAndRead(r, skip, header[:]); err != nil {
			return p, err
		}
		size, err := strconv.ParseInt(strings.TrimSpace(string(header[48:58])), 10, 64)
		if err != nil || size < 0 {
			return p, ErrNoPackage
		}
		member := &io.LimitedReader{R: r, N: size}
		switch {
		case bytes.HasPrefix(header[:], []byte("control.tar")):
			if err := walkTar(member, control); err != nil {
				return p, err
			}
		case !bytes.HasPrefix(header[:], []byte("data.tar")):
		case fields["Package"] != "warren":
			return p, ErrNoPackage
		default:
			p.Version = withoutRevision(fields["Version"])
			p.Arch = fields["Architecture"]
			p.Small = strings.HasSuffix(fields["Version"], "-"+SmallRevision)
			return p, walkTar(member, visit)
		}
		skip = member.N + size%2
	}
}

func skipAndRead(r io.Reader, skip int64, into []byte) error {
	_, err := io.CopyN(io.Discard, r, skip)
	if err == nil {
		_, err = io.ReadFull(r, into)
	}
	return err
}

// unpackRPM follows the Linux Standard Base, "Package File Format": a lead, a header
// of signatures, the package's header, and a cpio archive.
func unpackRPM(r io.Reader, visit visitor) (Package, error) {
	const (
		lead    = 96
		name    = 1000
		version = 1001
		release = 1002
		arch    = 1022
	)
	_, size, err := rpmHeader(r, lead)
	if err != nil {
		return Package{}, err
	}
	tags, _, err := rpmHeader(r, -size&7)
	if err != nil {
		return Package{}, err
	}
	if tags[name] != "warren" {
		return Package{}, ErrNoPackage
	}
	p := Package{Format: rpm, Version: tags[version], Arch: strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64").Replace(tags[arch])}
	p.Small = tags[release] == SmallRevision
	z, err := decompress(r)
	if err != nil {
		return p, err
	}
	return p, walkCPIO(z, visit)
}

// rpmHeader returns the tags that are strings, and the length of the header's data.
func rpmHeader(r io.Reader, skip int64) (tags map[uint32]string, size int64, err error) {
	const entry, typeString = 16, 6
	number := binary.BigEndian.Uint32
	var start [16]byte
	if err := skipAndRead(r, skip, start[:]); err != nil {
		return nil, 0, err
	}
	index, size := entry*int64(number(start[8:])), int64(number(start[12:]))
	if index > 64<<10 || size > 1<<20 {
		return nil, 0, ErrNoPackage
	}
	all := make([]byte, index+size)
	if _, err := io.ReadFull(r, all); err != nil {
		return nil, 0, err
	}
	tags = map[uint32]string{}
	for e := all[:index]; len(e) > 0; e = e[entry:] {
		if at := int64(number(e[8:])); number(e[4:]) == typeString && at < size {
			text, _, _ := bytes.Cut(all[index+at:min(index+at+256, index+size)], []byte{0})
			tags[number(e)] = string(text)
		}
	}
	return tags, size, nil
}

// walkCPIO reads the "newc" format of cpio(5).
func walkCPIO(r io.Reader, visit visitor) error {
	const (
		typeMask    = 0o170000
		regular     = 0o100000
		longestName = 4096
	)
	for skip := int64(0); ; {
		var header [110]byte
		if err := skipAndRead(r, skip, header[:]); err != nil {
			return err
		}
		field := func(i int) int64 {
			n, _ := strconv.ParseInt(string(header[6+8*i:][:8]), 16, 64)
			return max(n, 0)
		}
		mode := field(1)
		size := field(6)
		length := field(11)
		if length == 0 || length > longestName {
			return ErrNoPackage
		}
		padded := make([]byte, length+-(int64(len(header))+length)&3)
		if _, err := io.ReadFull(r, padded); err != nil {
			return err
		}
		name := string(padded[:length-1])
		content := &io.LimitedReader{R: r, N: size}
		if name == "TRAILER!!!" {
			_, err := io.Copy(io.Discard, r)
			return err
		}
		if mode&typeMask == regular {
			if err := visit(path.Join("/", name), size, content); err != nil {
				return err
			}
		}
		skip = content.N + -size&3
	}
}

// unpackTarball shows only the program, which is warren-VERSION/warren or
// warren-device-VERSION/warren. Its ELF header has the architecture.
func unpackTarball(r io.Reader, visit visitor) (Package, error) {
	p := Package{Format: tarball}
	err := walkTar(r, func(name string, size int64, content io.Reader) error {
		version, ours := strings.CutPrefix(path.Dir(name), "/warren-")
		if !ours || path.Base(name) != "warren" || strings.Contains(version, "/") {
			return nil
		}
		program := bufio.NewReader(content)
		if elf, _ := program.Peek(20); len(elf) == 20 && bytes.HasPrefix(elf, []byte("\x7fELF")) {
			p.Arch = map[uint16]string{62: "amd64", 183: "arm64"}[binary.LittleEndian.Uint16(elf[18:])]
		}
		p.Version, p.Small = strings.CutPrefix(version, "device-")
		return visit(packageProgram, size, program)
	})
	if errors.Is(err, tar.ErrHeader) {
		err = ErrNoPackage
	}
	return p, err
}
