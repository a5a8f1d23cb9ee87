package trust

import (
	"bytes"
	"testing"
)

// FuzzCoder goes past the checksums: no bytes may crash a decoder, or make it allocate without bound.
func FuzzCoder(f *testing.F) {
	var c coder
	codeValue(&c, &storedSite{Site: Site{Name: "a", Hosts: []Host{{Name: "b", Tags: []string{"c"}}}, Exit: &Exit{}}})
	f.Add(c.out)
	f.Add(bytes.Repeat([]byte{0xff}, 40))
	f.Add(bytes.Repeat([]byte{1}, 200))
	f.Fuzz(func(_ *testing.T, data []byte) {
		t := &table{damage: &damage{}}
		for _, value := range parseRecords(data) {
			unpackValue[chainLink](t, string(value))
		}
		unpackValue[Device](t, string(data))
		unpackValue[Technician](t, string(data))
		unpackValue[revocation](t, string(data))
		unpackValue[recordEdit](t, string(data))
		unpackValue[storedSite](t, string(data))
		unpackValue[block](t, string(data))
	})
}
