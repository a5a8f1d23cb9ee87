package disk

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestReplaceWaitsForAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "state")
		must(t, Save(path, []byte("old")))
		reader, err := os.Open(path)
		must(t, err)
		if Save(path, []byte("refused")) == nil {
			t.Error("a file was replaced while it stayed open")
		}
		time.AfterFunc(time.Second, func() { reader.Close() })
		must(t, Save(path, []byte("new")))
		wantOnly(t, path, "new", 0o600)
	})
}
