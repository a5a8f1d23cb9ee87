package embedded

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"warren/fleet/update"
)

func TestOnlyTheRightBytesAreKeptAndRun(t *testing.T) {
	const program = "the program"
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(program)))
	for _, wrong := range []string{"the pr0gram", "the prog", program + " and more", ""} {
		synctest.Test(t, func(t *testing.T) {
			put := func(path, content string) {
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			store, state := t.TempDir(), t.TempDir()
			i := NewImage("poller", fstest.MapFS{})
			i.sha256Hex = func() string { return sum }
			i.fetchSize = int64(len(program))
			i.enableFetching(state, update.NewStore(store), func() string { return "gw" })
			problems := i.fetcherPart(func() bool { return true }).Problems

			put(filepath.Join(store, sum), wrong)
			err := i.Fetch(t.Context())
			if kept, _ := os.ReadDir(state); err == nil || len(kept) > 0 {
				t.Fatalf("of %q it keeps %v: %v", wrong, kept, err)
			}
			if got := problems(); len(got) != 1 || !strings.Contains(got[0].Summary, "altered or cut short") {
				t.Errorf("after %q the problems are %v", wrong, got)
			}

			put(filepath.Join(store, sum), program)
			if i.Fetch(t.Context()) == nil {
				t.Error("it downloads again without a pause")
			}
			time.Sleep(badHashPause)
			if err := i.Fetch(t.Context()); err != nil || len(problems()) > 0 {
				t.Fatalf("with the right bytes: %v, %v", err, problems())
			}

			put(i.path, wrong)
			if _, err := i.openChecked(); err == nil || i.Missing() == nil {
				t.Errorf("it would run %q from its state folder", wrong)
			}
		})
	}
}
