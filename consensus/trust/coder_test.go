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
			unpackValue(t, string(value), new(chainLink))
		}
		unpackValue(t, string(data), new(Device))
		unpackValue(t, string(data), new(Technician))
		unpackValue(t, string(data), new(revocation))
		unpackValue(t, string(data), new(recordEdit))
		unpackValue(t, string(data), new(storedSite))
		unpackValue(t, string(data), new(block))
	})
}
