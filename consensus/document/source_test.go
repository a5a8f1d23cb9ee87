package document_test

import (
	"fmt"
	"testing"

	"warren/consensus/document"
	"warren/internal/testing/waittest"
)

func TestOnlyAdminsWriteSourcesAndProfiles(t *testing.T) {
	w := newWorld(t)
	for _, kind := range []string{document.Source, document.Profile} {
		d := document.Draft{Kind: kind, Name: "printer"}
		w.want(w.put("ann", d), document.ErrDenied)
		w.want(w.put("founder", d), nil)
		d.Body = make([]byte, 32<<10+1)
		w.want(w.put("founder", d), document.ErrInvalid)
	}
	for i := 1; i < document.MaxProfiles; i++ {
		w.want(w.put("founder", document.Draft{Kind: document.Profile, Name: fmt.Sprint("maker-", i)}), nil)
	}
	w.reopen()
	w.want(w.put("founder", document.Draft{Kind: document.Profile, Name: "one-more"}), document.ErrFull)
	w.want(w.put("founder", document.Draft{Kind: document.Source, Name: "one-more"}), nil)
}

func TestSourcesHaveARateLimitOfTheirOwn(t *testing.T) {
	waittest.Long(t)
	w, source := newWorld(t), document.Draft{Kind: document.Source, Name: "printer"}
	for range document.MaxSources {
		w.want(w.put("founder", source), nil)
	}
	w.reopen()
	for range document.ChangesAtOnce {
		w.want(w.put("founder", search("a")), nil)
	}
	w.want(w.put("founder", source), document.ErrOften)
	w.want(w.put("founder", search("a")), document.ErrOften)
	w.now = w.now.Add(document.ChangeEvery)
	w.want(w.put("founder", source), nil)
	w.want(w.put("founder", search("a")), nil)
	w.want(w.put("founder", source), document.ErrOften)
}
