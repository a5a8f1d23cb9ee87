package documents_test

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/node/caller"
	"warren/node/documents"
	"warren/node/host/hosttest"
)

func search(body string) document.Draft {
	return document.Draft{Kind: "search", Name: "tills", Body: []byte(body)}
}

func TestAnOvertakenEditIsMadeAgain(t *testing.T) {
	t.Parallel()
	world, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	world.WithDocuments("search", "tills")
	w, err := world.Host.Documents.NewWriter(ctx, search(""))
	if err != nil {
		t.Fatal(err)
	}

	v, err := w.Edit(ctx, func(old *fleetv1.DocumentVersion) (err error) {
		if old == nil {
			_, err = world.Host.Documents.Write(ctx, search("theirs"), nil)
		}
		w.Draft.Body = append(old.GetBody(), " and ours"...)
		return err
	})
	if err != nil || string(v.GetBody()) != "theirs and ours" {
		t.Errorf("%q, %v", v.GetBody(), err)
	}
}

func TestAWriteReplacesOnlyTheRevisionThatItNames(t *testing.T) {
	t.Parallel()
	world, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	controller := world.WithDocuments("search", "tills")
	removal := document.Draft{Kind: "search", Name: "tills", Deleted: true}
	for _, step := range []struct {
		what      string
		draft     document.Draft
		revision  uint64
		lag       int
		isRefused bool
	}{
		{"an addition", search("a"), 0, 0, false},
		{"a second addition", search("b"), 0, 0, true},
		{"a change through a controller that is behind", search("c"), 1, 1, false},
		{"an overtaken change", search("d"), 1, 0, true},
		{"a removal", removal, 2, 0, false},
		{"a change of what was removed", search("e"), 2, 0, true},
		{"an addition after the removal", search("f"), 0, 0, false},
	} {
		controller.Behind = step.lag
		_, err := world.Host.Documents.Write(ctx, step.draft, &step.revision)
		if (err != nil) != step.isRefused || documents.IsOvertaken(err) != step.isRefused {
			t.Errorf("%s: %v", step.what, err)
		}
	}
}
