package subnet

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

func TestTheJournalIsWrittenAgainAfterAFailure(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	if err := os.Mkdir(journal, 0o700); err != nil { // no file can replace a directory
		t.Fatal(err)
	}
	s := readJournal(Config{Journal: journal, Log: slog.New(slog.DiscardHandler)})
	s.claimNeeded(nil, false)

	if err := os.Remove(journal); err != nil {
		t.Fatal(err)
	}
	s.claimNeeded(nil, false)
	if !readJournal(s.cfg).inUse {
		t.Error("there is no journal")
	}
}
