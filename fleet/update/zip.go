package update

import (
	"archive/zip"
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
)

// ZipComment begins the comment of a zip package. The package's version follows it.
const ZipComment = "warren "

// walkZip is walkPackage for a zip. It visits only the program, which is warren.exe.
func walkZip(from packageFile, visit visitor) (Package, error) {
	size, err := from.Seek(0, io.SeekEnd)
	if err != nil {
		return Package{}, err
	}
	z, err := zip.NewReader(from, size)
	if errors.Is(err, zip.ErrFormat) { // The directory is at the end of a zip, so a truncated zip has none.
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return Package{}, err
	}

	version, isOurs := strings.CutPrefix(z.Comment, ZipComment)
	i := slices.IndexFunc(z.File, func(f *zip.File) bool { return f.Name == "warren.exe" })
	if !isOurs || i < 0 || z.File[i].UncompressedSize64 > maxProgramSize {
		return Package{}, ErrNoPackage
	}

	content, err := z.File[i].Open()
	if err != nil {
		return Package{}, err
	}
	defer content.Close()

	program := bufio.NewReader(content)
	headers, _ := program.Peek(1024) // fewer bytes may be enough
	p := Package{Format: formatZip, Version: version, Arch: archOfPE(headers)}
	if err = visit(packageProgram, z.File[i].FileInfo().Size(), program); err == nil {
		_, err = io.Copy(io.Discard, content) // reading to the end verifies the checksum
	}
	return p, err
}

// archOfPE returns the architecture of a Windows executable from its first bytes, or "" for any
// other file. See https://learn.microsoft.com/windows/win32/debug/pe-format.
func archOfPE(headers []byte) string {
	// The field at offsetField holds the offset of the PE signature.
	const offsetField = 0x3c
	if len(headers) < offsetField+4 || !bytes.HasPrefix(headers, []byte("MZ")) {
		return ""
	}

	offset := min(int64(binary.LittleEndian.Uint32(headers[offsetField:])), int64(len(headers)))
	header, hasSignature := bytes.CutPrefix(headers[offset:], []byte("PE\x00\x00"))
	if !hasSignature || len(header) < 2 {
		return ""
	}
	return map[uint16]string{0x8664: "amd64", 0xaa64: "arm64"}[binary.LittleEndian.Uint16(header)]
}
