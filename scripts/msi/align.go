package msi

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// pageAligned returns a program whose sections start at multiples of the page size in the
// file, as they do in memory. Go's linker packs them to 512 bytes and has no option for
// it. Windows loads either on demand; Wine copies the packed form into each process.
func pageAligned(program []byte) ([]byte, error) {
	f, optional, err := parse(program)
	if err != nil {
		return nil, err
	}
	// These two directories hold offsets in the file, which would be wrong afterwards.
	if d := optional.DataDirectory; d[pe.IMAGE_DIRECTORY_ENTRY_DEBUG].Size != 0 || d[pe.IMAGE_DIRECTORY_ENTRY_SECURITY].Size != 0 {
		return nil, errors.New("the program has a debug directory, or a signature already; try: the one that go build wrote")
	}
	headers := headersAt(program)
	sections := make([]pe.SectionHeader32, len(f.Sections))
	if _, err := binary.Decode(program[headers+binary.Size(f.FileHeader)+int(f.SizeOfOptionalHeader):], binary.LittleEndian, sections); err != nil {
		return nil, fmt.Errorf("read the program's sections: %w", err)
	}
	page := optional.SectionAlignment
	symbols := f.PointerToSymbolTable
	out := padded(slices.Clone(program[:optional.SizeOfHeaders]), page)
	optional.FileAlignment = page
	optional.SizeOfHeaders = uint32(len(out))
	for i := range sections {
		s := &sections[i]
		if s.SizeOfRawData == 0 {
			continue
		}
		content, err := f.Sections[i].Data()
		if err != nil {
			return nil, fmt.Errorf("read the program's section %s: %w", f.Sections[i].Name, err)
		}
		at := uint32(len(out))
		size := aligned(s.SizeOfRawData, page)
		if symbols >= s.PointerToRawData && symbols < s.PointerToRawData+s.SizeOfRawData {
			f.PointerToSymbolTable = at + symbols - s.PointerToRawData
		}
		switch {
		case s.Characteristics&pe.IMAGE_SCN_CNT_CODE != 0:
			optional.SizeOfCode += size - s.SizeOfRawData
		case s.Characteristics&pe.IMAGE_SCN_CNT_INITIALIZED_DATA != 0:
			optional.SizeOfInitializedData += size - s.SizeOfRawData
		}
		s.PointerToRawData = at
		s.SizeOfRawData = size
		out = padded(append(out, content...), page)
	}
	copy(out[headers:], encoded(f.FileHeader, optional, sections))
	return out, nil
}

func parse(program []byte) (*pe.File, *pe.OptionalHeader64, error) {
	f, err := pe.NewFile(bytes.NewReader(program))
	if err != nil {
		return nil, nil, fmt.Errorf("read the program for Windows: %w", err)
	}
	optional, ok := f.OptionalHeader.(*pe.OptionalHeader64)
	if !ok || f.Machine != pe.IMAGE_FILE_MACHINE_AMD64 {
		return nil, nil, errors.New("the program is not one for windows/amd64")
	}
	return f, optional, nil
}

// headersAt is the offset of the file header, which the optional header and the table of
// sections follow.
func headersAt(program []byte) int {
	return int(binary.LittleEndian.Uint32(program[0x3c:])) + len("PE\x00\x00")
}
