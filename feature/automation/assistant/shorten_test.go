//go:build !small

package assistant

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

type shortAnswer struct {
	Rows     []struct{ Text string }
	Withheld *int
	More     bool
	Cursor   string
	Cut      []string
}

func shortenRows(t *testing.T, rows, size int) (got shortAnswer) {
	t.Helper()
	whole, _ := json.Marshal(object{"withheld": 0, "rows": slices.Repeat([]object{{"text": strings.Repeat("ä", size/2)}}, rows)})
	text, err := shortenAnswer(whole, "rows", 100, false)
	if err != nil || len(text) > maxAnswerSize || json.Unmarshal([]byte(text), &got) != nil || got.Withheld == nil {
		t.Fatalf("%d rows of %d bytes give %d bytes: %v", rows, size, len(text), err)
	}
	return got
}

func TestAnswersSayWhatTheyLeaveOut(t *testing.T) {
	if got := shortenRows(t, 50, 100); len(got.Rows) != 50 || got.More || got.Cursor != "" {
		t.Errorf("a short answer has %d rows, and the cursor %q", len(got.Rows), got.Cursor)
	}
	if got := shortenRows(t, 50, 1000); len(got.Rows) != 25 || !got.More || got.Cursor != "125" || got.Cut != nil {
		t.Errorf("a long answer has %d rows, the cursor %q, and has cut %v", len(got.Rows), got.Cursor, got.Cut)
	}
	if got := shortenRows(t, 2, 1<<20); len(got.Rows) != 1 || got.Cursor != "101" || !slices.Equal(got.Cut, []string{"rows[0].text"}) {
		t.Errorf("huge rows give %d, the cursor %q, and have cut %v", len(got.Rows), got.Cursor, got.Cut)
	}
}
