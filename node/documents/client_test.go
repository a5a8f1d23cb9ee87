package documents_test

import (
	"testing"
	"time"

	"warren/consensus/command"
	"warren/consensus/document"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

func TestDocumentsDoNotTrustTheController(t *testing.T) {
	t.Parallel()
	w, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	f := w.WithDocuments("search", "tills")
	for _, body := range []string{"first", "second"} {
		f.Behind = 1
		if _, err := w.Host.Documents.Write(ctx, document.Draft{Kind: "search", Name: "tills", Body: []byte(body)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if v, err := w.Host.Documents.Get(ctx, "search", "tills"); err != nil || v.GetRevision() != 2 || string(v.GetBody()) != "second" {
		t.Errorf("%v, %v", v, err)
	}
	if _, err := w.Host.Documents.Get(ctx, "search", "kiosks"); fault.KindOf(err) != fault.Conflict {
		t.Errorf("another document than was asked for: %v", err)
	}
	f.Forges = true
	if _, err := w.Host.Documents.Get(ctx, "search", "tills"); fault.KindOf(err) != fault.Conflict {
		t.Errorf("an altered document: %v", err)
	}
}

func TestAKindOfALaterFormatNamesTheOlderController(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	w.View.Heard(w.Self, command.Newest, time.Now())
	err := w.View.GateControllers(command.Newest+1, `documents of kind "probe" can be stored`)
	if got, want := fault.Format(err), `warren: documents of kind "probe" can be stored once every controller has this version of warren, but hub runs an older one; try: upgrade hub`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
