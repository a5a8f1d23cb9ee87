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

// Unit is the content of the unit in a package of that version.
func Unit(version string) string { return "# the unit of " + version + "\n" }

// Deb is a Debian package of program.
func Deb(version, arch, program string) []byte {
	out := []byte("!<arch>\n")
	member := func(name string, data []byte) {
		out = fmt.Appendf(out, "%-16s%-12d%-6d%-6d%-8s%-10d`\n%s%s", name, 0, 0, 0, "644", len(data), data, "\n"[:len(data)%2])
	}
	member("debian-binary", []byte("2.0\n"))
	member("control.tar.gz", tarOf("./control", fmt.Sprintf("Package: warren\nVersion: %s-1\nArchitecture: %s\n", version, arch)))
	member("data.tar.gz", tarOf("./usr/bin/warren", program, "./usr/lib/systemd/system/warren.service", Unit(version)))
	return out
}

// RPM is an rpm of program; arch is in rpm's words.
func RPM(version, arch, program string) []byte {
	out := append([]byte("\xed\xab\xee\xdb"), make([]byte, 92)...)
	header := func(tags []int, values ...string) {
		number := func(n int) { out = binary.BigEndian.AppendUint32(out, uint32(n)) }
		data := strings.Join(values, "\x00") + "\x00"
		out = append(out, "\x8e\xad\xe8\x01\x00\x00\x00\x00"...)
		number(len(tags))
		number(len(data))
		at := 0
		for i, tag := range tags {
			for _, n := range []int{tag, 6, at, 1} {
				number(n)
			}
			at += len(values[i]) + 1
		}
		out = append(out, data...)
	}
	header([]int{273}, "a hash")
	out = append(out, make([]byte, -len(out)&7)...)
	header([]int{1000, 1001, 1022}, "warren", version, arch)
	var archive []byte
	for _, file := range [][2]string{{"/usr/bin/warren", program}, {"/usr/lib/systemd/system/warren.service", Unit(version)}, {"TRAILER!!!", ""}} {
		archive = fmt.Appendf(archive, "070701%08x%08x%032x%08x%032x%08x%08x%s\x00", 0, 0o100755, 0, len(file[1]), 0, len(file[0])+1, 0, file[0])
		archive = append(append(archive, make([]byte, -len(archive)&3)...), file[1]...)
		archive = append(archive, make([]byte, -len(archive)&3)...)
	}
	return append(out, gzipped(archive)...)
}

// ELF is how a program for amd64 begins.
const ELF = "\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x3e\x00"

// Tarball is one of program, which has to begin with an ELF header.
func Tarball(version, program string) []byte { return tarOf("warren-"+version+"/warren", program) }

// PE is how a program for Windows on amd64 begins.
const PE = "MZ" + "0123456789012345678901234567890123456789012345678901234567" + "\x40\x00\x00\x00PE\x00\x00\x64\x86"

// Zip is the package for Windows of program, which has to begin with a PE header.
func Zip(version, program string) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	w, _ := z.Create("warren.exe")
	_, _ = w.Write([]byte(program))
	_, _ = z.SetComment("warren "+version), z.Close()
	return b.Bytes()
}

// tarOf takes names and contents in turn. Writing to memory does not fail.
func tarOf(files ...string) []byte {
	var b bytes.Buffer
	t := tar.NewWriter(&b)
	for ; len(files) > 0; files = files[2:] {
		_ = t.WriteHeader(&tar.Header{Name: files[0], Mode: 0o755, Size: int64(len(files[1]))})
		_, _ = t.Write([]byte(files[1]))
	}
	_ = t.Close()
	return gzipped(b.Bytes())
}

func gzipped(data []byte) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write(data)
	_ = z.Close()
	return b.Bytes()
}
