package updatetest

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"strings"
)

// Unit returns the content of the systemd unit file in a package of that version.
func Unit(version string) string { return "# the unit of " + version + "\n" }

// Deb returns a Debian package whose warren executable has the content program.
func Deb(version, arch, program string) []byte {
	out := []byte("!<arch>\n")
	addMember := func(name string, data []byte) {
		out = fmt.Appendf(out, "%-16s%-12d%-6d%-6d%-8s%-10d`\n%s%s", name, 0, 0, 0, "644", len(data), data, "\n"[:len(data)%2])
	}

	addMember("debian-binary", []byte("2.0\n"))
	addMember("control.tar.gz", gzippedTar("./control", fmt.Sprintf("Package: warren\nVersion: %s-1\nArchitecture: %s\n", version, arch)))
	addMember("data.tar.gz", gzippedTar("./usr/bin/warren", program, "./usr/lib/systemd/system/warren.service", Unit(version)))
	return out
}

// RPM returns an rpm package whose warren executable has the content program. arch is rpm's name of
// the architecture, such as x86_64.
func RPM(version, arch, program string) []byte {
	// An rpm begins with a lead of 96 bytes.
	out := append([]byte("\xed\xab\xee\xdb"), make([]byte, 92)...)

	addHeader := func(tags []int, values ...string) {
		addUint32 := func(n int) { out = binary.BigEndian.AppendUint32(out, uint32(n)) }
		data := strings.Join(values, "\x00") + "\x00"
		out = append(out, "\x8e\xad\xe8\x01\x00\x00\x00\x00"...)
		addUint32(len(tags))
		addUint32(len(data))
		offset := 0
		for i, tag := range tags {
			// An index entry has the tag, the type (6 is a string), the offset and a count.
			for _, n := range []int{tag, 6, offset, 1} {
				addUint32(n)
			}
			offset += len(values[i]) + 1
		}
		out = append(out, data...)
	}

	// The signature header is padded to 8 bytes. The package's header follows, with name, version
	// and architecture.
	addHeader([]int{273}, "a hash")
	out = append(out, make([]byte, -len(out)&7)...)
	addHeader([]int{1000, 1001, 1022}, "warren", version, arch)

	// The payload is a cpio archive in the "newc" format, with names and contents padded to 4
	// bytes.
	var archive []byte
	for _, file := range [][2]string{{"/usr/bin/warren", program}, {"/usr/lib/systemd/system/warren.service", Unit(version)}, {"TRAILER!!!", ""}} {
		archive = fmt.Appendf(archive, "070701%08x%08x%032x%08x%032x%08x%08x%s\x00", 0, 0o100755, 0, len(file[1]), 0, len(file[0])+1, 0, file[0])
		archive = append(append(archive, make([]byte, -len(archive)&3)...), file[1]...)
		archive = append(archive, make([]byte, -len(archive)&3)...)
	}
	return append(out, gzipBytes(archive)...)
}

// ELF is the beginning of a Linux executable for amd64.
const ELF = "\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x3e\x00"

// Tarball returns a tar.gz package with the executable program, which must begin with an ELF
// header.
func Tarball(version, program string) []byte { return gzippedTar("warren-"+version+"/warren", program) }

// PE is the beginning of a Windows executable for amd64.
const PE = "MZ" + "0123456789012345678901234567890123456789012345678901234567" + "\x40\x00\x00\x00PE\x00\x00\x64\x86"

// Zip returns a package for Windows with the executable program, which must begin with a PE header.
func Zip(version, program string) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	w, _ := z.Create("warren.exe")
	_, _ = w.Write([]byte(program))
	_, _ = z.SetComment("warren "+version), z.Close()
	return b.Bytes()
}

// gzippedTar returns a tar.gz archive. files holds pairs of a name and a content. Errors are
// ignored, since writing to memory does not fail.
func gzippedTar(files ...string) []byte {
	var b bytes.Buffer
	t := tar.NewWriter(&b)
	for ; len(files) > 0; files = files[2:] {
		_ = t.WriteHeader(&tar.Header{Name: files[0], Mode: 0o755, Size: int64(len(files[1]))})
		_, _ = t.Write([]byte(files[1]))
	}
	_ = t.Close()
	return gzipBytes(b.Bytes())
}

func gzipBytes(data []byte) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write(data)
	_ = z.Close()
	return b.Bytes()
}
