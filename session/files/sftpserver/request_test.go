package sftpserver

import (
	"bytes"
	"strings"
	"testing"
)

// FuzzDecode holds that a request has no more than its packet, and that bytes after
// its last field do not change it.
func FuzzDecode(f *testing.F) {
	for op := range byte(opSymlink) + 1 {
		f.Add((&encoder{[]byte{op}}).putUint32(7).putText("name").putUint32(15, 15).putUint64(1, 2, 3, 4).buf)
	}
	for _, e := range supportedExtensions() {
		f.Add((&encoder{[]byte{byte(opExtended)}}).putUint32(7).putText(e.name, "name", "path").putUint64(0, 0, 0).buf)
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		r, err := decodeRequest(packet)
		if err != nil {
			return
		}
		texts := r.path + r.newPath + r.user
		if len(texts)+len(r.handle)+len(r.targetHandle)+len(r.data)+4*len(r.uids)+4*len(r.gids) > len(packet) || strings.Contains(texts, "\x00") {
			t.Errorf("%q became %+v", packet, r)
		}
		longer, err := decodeRequest(append(bytes.Clone(packet), "more"...))
		if err != nil || longer.op != r.op || longer.path != r.path || longer.attrs != r.attrs || !bytes.Equal(longer.data, r.data) {
			t.Errorf("%+v became %+v, %v", r, longer, err)
		}
	})
}
