package remotefs

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"unicode/utf8"
)

func FuzzName(f *testing.F) {
	for _, name := range []string{"", ".", "..", ". .", "a/../b", `..\a`, "C:a", "COM1 .txt", "caf\xe9", "%41", "\ufffd", "a\x00", "a+b\n"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		safe := safeName(name)
		if strings.Trim(safe, ". ") == "" || strings.ContainsAny(safe, "/\\:\x00\n") || !utf8.ValidString(safe) || safeName(safe) != safe {
			t.Errorf("%q becomes %q", name, safe)
		}
		text, _ := json.Marshal(Path(name))
		var back Path
		if err := json.Unmarshal(text, &back); (err != nil) != strings.Contains(name, "\x00") || err == nil && back != Path(name) {
			t.Errorf("%q comes back as %q, %v", name, back, err)
		}
	})
}

func FuzzWire(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x09h\x00\x00\x00\x01\xff\xff\xff\xff\x00\x00\x00\x00e"))
	f.Add([]byte("\xff\xff\xff\xffh"))
	f.Fuzz(func(t *testing.T, sent []byte) {
		w := &sftpConn{in: bufio.NewReader(bytes.NewReader(sent))}
		w.listing.Store(&listing{stop: func() {}})
		if got, _ := io.ReadAll(w); !bytes.HasPrefix(sent, got) || len(sent)-len(got) >= 13 {
			t.Errorf("read %q of %q", got, sent)
		}
	})
}
