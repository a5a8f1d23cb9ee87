package trust

import (
	"bytes"
	"testing"
)

// FuzzCoder goes past the checksums: no bytes may crash a decoder, or make it allocate without bound.
func FuzzCoder(f *testing.F) {
	var c coder
	code(&c, &site{Site: Site{Name: "a", Hosts: []Host{{Name: "b", Tags: []string{"c"}}}, Exit: &Exit{}}})
	f.Add(c.out)
	f.Add(bytes.Repeat([]byte{0xff}, 40))
	f.Add(bytes.Repeat([]byte{1}, 200))
	f.Fuzz(func(_ *testing.T, data []byte) {
		t := &table{damage: &damage{}}
		for _, value := range records(data) {
			unpackValue[link](t, string(value))
		}
		unpackValue[Device](t, string(data))
		unpackValue[Technician](t, string(data))
		unpackValue[revocation](t, string(data))
		unpackValue[edit](t, string(data))
		unpackValue[site](t, string(data))
		unpackValue[block](t, string(data))
	})
}
