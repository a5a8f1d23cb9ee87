package msi

import (
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"
)

// english is the language of all resources: en-US.
const english = 0x409

// stamp returns a program with one more section, which holds its version and its
// manifest (https://learn.microsoft.com/windows/win32/debug/pe-format).
func stamp(program []byte, version Version, described string) ([]byte, error) {
	f, optional, err := parse(program)
	if err != nil {
		return nil, err
	}
	directory := &optional.DataDirectory
	if directory[pe.IMAGE_DIRECTORY_ENTRY_RESOURCE].Size != 0 || directory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY].Size != 0 {
		return nil, errors.New("the program has resources or a signature already; try: the one that go build wrote")
	}
	manifest, err := source.ReadFile("source/warren.manifest")
	if err != nil {
		return nil, err
	}

	headers := headersAt(program)
	slot := headers + binary.Size(f.FileHeader) + int(f.SizeOfOptionalHeader) + len(f.Sections)*binary.Size(pe.SectionHeader32{})
	if slot+binary.Size(pe.SectionHeader32{}) > int(optional.SizeOfHeaders) {
		return nil, errors.New("the program's headers have no room for another section")
	}
	address := aligned(optional.SizeOfImage, optional.SectionAlignment)
	const versionKind, manifestKind = 16, 24 // RT_VERSION, RT_MANIFEST
	content := resources(address, []resource{{versionKind, versionInfo(version, described)}, {manifestKind, manifest}})
	size := uint32(len(content))
	out := padded(slices.Clone(program), optional.FileAlignment)
	section := pe.SectionHeader32{
		Name: [8]byte{'.', 'r', 's', 'r', 'c'}, VirtualSize: size, VirtualAddress: address,
		SizeOfRawData: aligned(size, optional.FileAlignment), PointerToRawData: uint32(len(out)),
		Characteristics: pe.IMAGE_SCN_CNT_INITIALIZED_DATA | pe.IMAGE_SCN_MEM_READ,
	}
	f.NumberOfSections++
	optional.SizeOfImage = aligned(address+size, optional.SectionAlignment)
	optional.SizeOfInitializedData += section.SizeOfRawData
	optional.CheckSum = 0
	directory[pe.IMAGE_DIRECTORY_ENTRY_RESOURCE] = pe.DataDirectory{VirtualAddress: address, Size: size}
	copy(out[headers:], encoded(f.FileHeader, optional))
	copy(out[slot:], encoded(section))
	return padded(append(out, content...), optional.FileAlignment), nil
}

type resource struct {
	kind    uint32
	content []byte
}

// resources is a section that is loaded at address: a tree by kind, number and language.
// The list is ordered by kind, and each resource is number 1 of its kind.
func resources(address uint32, list []resource) []byte {
	const (
		// These are sizes in bytes.
		table  = 16
		entry  = 8
		leaf   = 16
		branch = 2*(table+entry) + leaf

		subtable = 1 << 31
	)
	head := func(entries int) []byte { return encoded([7]uint16{}, uint16(entries)) }
	root := head(len(list))
	first := uint32(table + entry*len(list))
	var branches, contents []byte
	for _, r := range list {
		at := first + uint32(len(branches))
		content := address + first + uint32(branch*len(list)+len(contents))
		root = append(root, encoded(r.kind, subtable|at)...)
		branches = slices.Concat(branches,
			head(1), encoded(uint32(1), subtable|(at+table+entry)),
			head(1), encoded(uint32(english), at+2*(table+entry)),
			encoded([4]uint32{content, uint32(len(r.content))}))
		contents = padded(append(contents, r.content...), 8)
	}
	return slices.Concat(root, branches, contents)
}

// versionInfo is a VS_VERSIONINFO.
func versionInfo(v Version, described string) []byte {
	high := uint32(v[0]<<16 | v[1])
	low := uint32(v[2] << 16)
	const (
		signature   = 0xfeef04bd
		layout      = 0x10000
		allFlags    = 0x3f
		windowsNT   = 0x40004
		application = 1
	)
	fixed := encoded([13]uint32{signature, layout, high, low, high, low, allFlags, 0, windowsNT, application})
	text := func(key, value string) []byte { return block(key, wide(value), true) }
	const unicode = 1200 // the code page
	return block("VS_VERSION_INFO", fixed, false,
		block("StringFileInfo", nil, true, block(fmt.Sprintf("%04X%04X", english, unicode), nil, true,
			text("CompanyName", "The warren authors"), text("FileDescription", "warren"), text("FileVersion", v.String()+".0"),
			text("InternalName", "warren"), text("OriginalFilename", "warren.exe"),
			text("ProductName", "warren"), text("ProductVersion", described))),
		block("VarFileInfo", nil, true, block("Translation", encoded([2]uint16{english, unicode}), false)))
}

// block is a node of a VS_VERSIONINFO. The length of a text counts characters.
func block(key string, value []byte, text bool, children ...[]byte) []byte {
	head := [3]uint16{1: uint16(len(value))}
	if text {
		head[1] = head[1] / 2
		head[2] = 1
	}
	out := append(padded(append(encoded(head), wide(key)...), 4), value...)
	for _, c := range children {
		out = append(padded(out, 4), c...)
	}
	binary.LittleEndian.PutUint16(out, uint16(len(out)))
	return out
}

func wide(s string) []byte { return encoded(utf16.Encode([]rune(s + "\x00"))) }

func encoded(values ...any) (out []byte) {
	for _, v := range values {
		var err error
		if out, err = binary.Append(out, binary.LittleEndian, v); err != nil {
			panic(err) // all are of fixed size
		}
	}
	return out
}

func aligned(n, to uint32) uint32 { return (n + to - 1) / to * to }

func padded(b []byte, to uint32) []byte {
	return append(b, make([]byte, int(aligned(uint32(len(b)), to))-len(b))...)
}
