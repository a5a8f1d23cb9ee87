package history

import (
	"bytes"
	"compress/gzip"
	"testing"
)

func FuzzDecode(f *testing.F) {
	f.Fuzz(func(t *testing.T, text []byte) {
		var file bytes.Buffer
		w := gzip.NewWriter(&file)
		if _, err := w.Write(text); err != nil || w.Close() != nil {
			t.Fatal(err)
		}
		theirs, err := decodeDay(file.Bytes(), nil)
		if err != nil {
			return
		}
		var ours Day
		ours.merge(theirs, nil)
		again, err := ours.encode()
		if err == nil {
			_, err = decodeDay(again, nil)
		}
		if err != nil {
			t.Errorf("what was merged cannot be saved and read: %v", err)
		}
	})
}
