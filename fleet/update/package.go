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

// These are the formats of packages.
const (
	formatDeb = "deb"
	formatRPM = "rpm"
	formatTar = "tar"
	// formatZip is the format for Windows.
	formatZip = "zip"
)

// These are the paths at which deb and rpm packages install the program and its systemd unit.
const (
	packageProgram = "/usr/bin/warren"
	packageUnit    = "/usr/lib/systemd/system/warren.service"
)

// The small package is also named warren, so that it and the full package replace each other.
// SmallName is the prefix of its file name, and of the folder in its tarball. SmallRevision sorts
// before the revision of the full package.
const (
	SmallName     = "warren-device"
	SmallRevision = "1~device"
)

// These limit the sizes, in bytes, of a package, of the program in it, and of zstd's window.
const (
	maxPackageSize = 256 << 20
	maxProgramSize = 1 << 30
	maxWindowSize  = 64 << 20
)

const zstdMagic = "\x28\xb5\x2f\xfd"

// Package describes a deb, an rpm, a tarball or a zip of warren.
type Package struct {
	Version string
	// Arch is Go's name of the architecture, such as amd64.
	Arch, Format string
	// Sum is the file's SHA-256, in hexadecimal.
	Sum  string
	Size int64
	// Small is true for a package without the telemetry and poller programs.
	Small bool
}

// ErrNoPackage means that a file is not a package of warren. It may be wrapped.
var ErrNoPackage = errors.New("it is not a deb, rpm, tar.gz or zip package of warren")

// Inspect describes a package from its content. The file's name does not matter.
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
	case info.Size() > maxPackageSize:
		return Package{}, fmt.Errorf("it is larger than %d MiB", maxPackageSize>>20)
	}

	hasProgram := false
	p, err := walkPackage(f, func(name string, _ int64, _ io.Reader) error {
		hasProgram = hasProgram || name == packageProgram
		return nil
	})
	switch {
	case err != nil:
		return p, err
	case !hasProgram || !validVersion(p.Version) || !validArch(p.Arch):
		return p, ErrNoPackage
	}

	p.Size = info.Size()
	p.Sum, err = hashFile(name)
	return p, err
}

// hashFile returns a file's SHA-256, in hexadecimal.
func hashFile(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()

	h := sha256.New()
	_, err = io.Copy(h, f)
	return hex.EncodeToString(h.Sum(nil)), err
}

// visitor is called for each regular file of a package. name is the path at which the file would be
// installed.
type visitor func(name string, size int64, content io.Reader) error

// packageFile is an open package. Reading a zip needs random access.
type packageFile interface {
	io.ReadSeeker
	io.ReaderAt
}

// walkPackage detects a package's format, calls visit for its files, and returns its description
// without Sum and Size.
func walkPackage(from packageFile, visit visitor) (p Package, err error) {
	r := bufio.NewReader(from)
	switch magic, _ := r.Peek(8); {
	case bytes.HasPrefix(magic, []byte("!<arch>\n")):
		p, err = walkDeb(r, visit)
	case bytes.HasPrefix(magic, []byte("\xed\xab\xee\xdb")):
		p, err = walkRPM(r, visit)
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		p, err = walkTarball(r, visit)
	case bytes.HasPrefix(magic, []byte("PK\x03\x04")):
		p, err = walkZip(from, visit)
	default:
		return p, ErrNoPackage
	}

	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it is cut short")
	}
	return p, err
}

// decompress returns a reader of the content of a gzip or zstd stream, limited to twice
// maxProgramSize.
func decompress(compressed io.Reader) (io.Reader, error) {
	r := bufio.NewReader(compressed)
	if magic, _ := r.Peek(len(zstdMagic)); string(magic) == zstdMagic {
		// Without concurrency the decoder starts no goroutine, and need not be closed.
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindowSize))
		return io.LimitReader(z, 2*maxProgramSize), err
	}

	z, err := gzip.NewReader(r)
	if errors.Is(err, gzip.ErrHeader) {
		return nil, errors.New("it is not compressed with gzip or zstd, as the packages of make dist are")
	}
	return io.LimitReader(z, 2*maxProgramSize), err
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

// walkDeb is walkPackage for a Debian package. The format is described in deb(5) and ar(5).
func walkDeb(r *bufio.Reader, visit visitor) (Package, error) {
	p := Package{Format: formatDeb}
	fields := map[string]string{}
	readControl := func(name string, _ int64, content io.Reader) error {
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
		// The member control.tar describes the package, and precedes data.tar, which holds its
		// files. Other members are skipped.
		switch {
		case bytes.HasPrefix(header[:], []byte("control.tar")):
			if err := walkTar(member, readControl); err != nil {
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
		// Skip the unread rest of the member, and its padding.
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

// walkRPM is walkPackage for an rpm. The Linux Standard Base describes the format under "Package
// File Format": a lead, a header of signatures, the package's header, and a cpio archive.
func walkRPM(r io.Reader, visit visitor) (Package, error) {
	const (
		leadSize   = 96
		tagName    = 1000
		tagVersion = 1001
		tagRelease = 1002
		tagArch    = 1022
	)

	_, signatureSize, err := readRPMHeader(r, leadSize)
	if err != nil {
		return Package{}, err
	}
	// The header of signatures is padded to a multiple of 8 bytes.
	tags, _, err := readRPMHeader(r, -signatureSize&7)
	if err != nil {
		return Package{}, err
	}
	if tags[tagName] != "warren" {
		return Package{}, ErrNoPackage
	}

	p := Package{Format: formatRPM, Version: tags[tagVersion], Arch: strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64").Replace(tags[tagArch])}
	p.Small = tags[tagRelease] == SmallRevision

	z, err := decompress(r)
	if err != nil {
		return p, err
	}
	return p, walkCPIO(z, visit)
}

// readRPMHeader discards skip bytes and reads a header. It returns the values of the tags that are
// strings, and the size of the header's data.
func readRPMHeader(r io.Reader, skip int64) (tags map[uint32]string, size int64, err error) {
	const entrySize, typeString = 16, 6
	uint32At := binary.BigEndian.Uint32
	var start [16]byte
	if err := skipAndRead(r, skip, start[:]); err != nil {
		return nil, 0, err
	}

	indexSize, size := entrySize*int64(uint32At(start[8:])), int64(uint32At(start[12:]))
	if indexSize > 64<<10 || size > 1<<20 {
		return nil, 0, ErrNoPackage
	}
	all := make([]byte, indexSize+size)
	if _, err := io.ReadFull(r, all); err != nil {
		return nil, 0, err
	}

	// An index entry has four numbers: the tag, its type, the offset of its value, and a count.
	tags = map[uint32]string{}
	for e := all[:indexSize]; len(e) > 0; e = e[entrySize:] {
		if offset := int64(uint32At(e[8:])); uint32At(e[4:]) == typeString && offset < size {
			text, _, _ := bytes.Cut(all[indexSize+offset:min(indexSize+offset+256, indexSize+size)], []byte{0})
			tags[uint32At(e)] = string(text)
		}
	}
	return tags, size, nil
}

// walkCPIO calls visit for each regular file of an archive in the "newc" format of cpio(5).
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

		// After 6 bytes of magic, the header has fields of 8 hexadecimal digits.
		field := func(i int) int64 {
			n, _ := strconv.ParseInt(string(header[6+8*i:][:8]), 16, 64)
			return max(n, 0)
		}
		mode := field(1)
		size := field(6)
		nameSize := field(11)
		if nameSize == 0 || nameSize > longestName {
			return ErrNoPackage
		}

		// The name ends with a NUL. Both the name and the content are padded to a multiple of 4
		// bytes.
		padded := make([]byte, nameSize+-(int64(len(header))+nameSize)&3)
		if _, err := io.ReadFull(r, padded); err != nil {
			return err
		}
		name := string(padded[:nameSize-1])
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

// walkTarball is walkPackage for a tarball. It visits only the program, which is
// warren-VERSION/warren or warren-device-VERSION/warren. The architecture comes from the program's
// ELF header.
func walkTarball(r io.Reader, visit visitor) (Package, error) {
	p := Package{Format: formatTar}
	err := walkTar(r, func(name string, size int64, content io.Reader) error {
		version, isOurs := strings.CutPrefix(path.Dir(name), "/warren-")
		if !isOurs || path.Base(name) != "warren" || strings.Contains(version, "/") {
			return nil
		}

		program := bufio.NewReader(content)
		if elf, _ := program.Peek(20); len(elf) == 20 && bytes.HasPrefix(elf, []byte("\x7fELF")) {
			// These are ELF's machine numbers for the two architectures.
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
