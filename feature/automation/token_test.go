package automation

import (
	"path/filepath"
	"testing"
	"time"

	"warren/node/fault"
)

func TestATokenEndsAndIsLimited(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	path := filepath.Join(t.TempDir(), "tokens")
	_, first, _ := (&tokenStore{path: path}).addToken("first", now.Add(time.Hour), now)
	store := &tokenStore{path: path}
	_, second, _ := store.addToken("second", now.Add(2*time.Hour), now)
	want := func(secret string, at time.Time, reason string) {
		t.Helper()
		if err := store.authoriseCall(secret, at); (err == nil) != (reason == "") || err != nil && fault.Of(err).Reason != reason {
			t.Fatalf("got %v, want the reason %q", err, reason)
		}
	}

	for range callBurst {
		want(first, now, "")
	}
	want(first, now, reasonRateLimited)
	want(second, now, "")
	want(first, now.Add(time.Second), "")
	want("", now, reasonUnauthenticated)
	want(first, now.Add(time.Hour), reasonUnauthenticated)
	want(second, now.Add(time.Hour), "")

	if tokens, err := (&tokenStore{path: path}).listTokens(); err != nil || !tokens[1].LastUsed.Equal(now.Add(time.Hour)) {
		t.Errorf("the file has %v: %v", tokens, err)
	}
}
