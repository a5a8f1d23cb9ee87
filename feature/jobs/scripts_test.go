package jobs

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

func TestScriptsDoNotTrustTheController(t *testing.T) {
	t.Parallel()
	w, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	f, library := w.WithDocuments("script", "tidy"), scriptService{jobsOf(w), func() error { return nil }}
	for _, text := range []string{"echo first", "echo second"} {
		if _, err := library.Put(ctx, &jobv1.PutScriptRequest{File: "tidy.sh", Text: []byte(text)}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := library.Put(ctx, &jobv1.PutScriptRequest{File: "tidy.sh", Text: []byte("echo late"), IfVersion: new(uint64(1))}); fault.KindOf(err) != fault.Conflict {
		t.Errorf("an edit of an earlier version: %v", err)
	}
	prepare := func(name string) (*jobv1.PreparedScript, error) {
		return library.Prepare(ctx, &jobv1.PrepareScriptRequest{Script: &jobv1.ScriptRequest{Name: name}})
	}
	if p, err := prepare("tidy"); err != nil || string(p.GetWork().GetScript().GetText()) != "echo second" || p.GetScript().GetVersion() != 2 {
		t.Errorf("%v, %v", p, err)
	}
	if _, err := prepare("report"); fault.KindOf(err) != fault.Conflict {
		t.Errorf("another script than was asked for: %v", err)
	}
	f.Forges = true
	if _, err := prepare("tidy"); fault.KindOf(err) != fault.Conflict {
		t.Errorf("an altered script: %v", err)
	}
}

func TestEveryJobChecksTheParametersThatItsScriptDeclares(t *testing.T) {
	t.Parallel()
	const text = `# --- warren
# parameters:
#   WHO: {required: true}
#   MODE: {choices: [list, cancel], default: list}
#   TOKEN: {secret: true}
# ---
echo "$WHO"`
	w, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	w.Device("web", "web")
	type values = map[string]string
	for _, c := range []struct {
		name       string
		parameters values
		want       string
	}{
		{"greet@1.sh", values{"WHO": "ann", "MODE": "bogus"}, `MODE cannot be "bogus"`},
		{"greet@1", values{"WHO": "", "MODE": "list"}, "WHO is required"},
		{"greet@1.sh", nil, "WHO is required"},
		{"greet@1.sh", values{"WHO": "ann", "PATH": "/tmp"}, `no parameter "PATH"`},
		{"greet@1.sh", values{"WHO": "ann", "TOKEN": "plain"}, "TOKEN is a secret"},
		{"free-disk-space.sh", nil, "WHO is required"}, // a starter script has no version
		{"greet@1.sh", values{"WHO": "ann"}, "map[MODE:list TOKEN: WHO:ann]"},
		{"greet@1.sh", values{"WHO": "ann", "MODE": "cancel", "TOKEN": ""}, "map[MODE:cancel TOKEN: WHO:ann]"},
		{"local.sh", values{"ANY": "thing"}, "WHO is required"},
		{"", values{"WHO": "ann", "MODE": "bogus"}, `MODE cannot be "bogus"`},
		{"local.sh", values{"WHO": "ann", "TOKEN": "plain"}, "TOKEN is a secret"},
		{"local.sh", values{"WHO": "ann", "ANY": "thing"}, "map[ANY:thing MODE:list TOKEN: WHO:ann]"},
	} {
		work := &jobv1.Work{What: &jobv1.Work_Script{Script: &jobv1.Script{Name: c.name, Text: []byte(text)}}, Parameters: c.parameters}
		d, err := jobsOf(w).draftJob(ctx, &jobv1.Spec{Selector: []string{"web"}, User: "root", Work: work}, false)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(d.Work.GetParameters())
		}
		if !strings.Contains(got, c.want) || err != nil && (fault.KindOf(err) != fault.Invalid || fault.Of(err).Said.Code != fault.ParametersRefused) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestAFilesHeaderHoldsWhateverElseTheFileHas(t *testing.T) {
	t.Parallel()
	w, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	w.Device("web", "web")
	const header = "# --- warren\n# parameters: {MODE: {default: list}}\n# ---\n"
	for text, want := range map[string]string{
		header + "# Aufr\xe4umen":                            "map[MODE:list]",
		"\ufeff" + header + "# Aufr\xe4umen":                 "map[MODE:list]",
		header + "echo '\x1b[1m'":                            "map[MODE:list]",
		strings.ReplaceAll(header, "\n", "\r\n"):             "map[MODE:list]",
		header + "exit\n\x00\xff":                            "map[MODE:list]",
		"exit\nscript in an archive\x00\n" + header:          "map[]",
		strings.Replace(header, "list", "aufr\xe4umen", 1):   "line 2: the header is not UTF-8",
		strings.Replace(header, "default", "dfault", 1):      `line 2: unknown key "dfault"`,
		strings.TrimSuffix(header, "# ---\n") + "echo $MODE": "the header has no end",
	} {
		work := &jobv1.Work{What: &jobv1.Work_Script{Script: &jobv1.Script{Name: "tidy.py", Text: []byte(text)}}}
		d, err := jobsOf(w).draftJob(ctx, &jobv1.Spec{Selector: []string{"web"}, User: "root", Work: work}, false)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(d.Work.GetParameters())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestAnEditOfARemovedScriptSparesItsLaterNamesake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, ctx := hosttest.New(t), caller.As(t.Context(), 0)
		w.WithDocuments("script", "tidy")
		library := scriptService{jobsOf(w), func() error { return nil }}
		put := func(text string, opened *jobv1.LibraryScript) error {
			_, err := library.Put(ctx, &jobv1.PutScriptRequest{File: "tidy.sh", Text: []byte(text), IfVersion: new(opened.GetUniqueRevision())})
			return err
		}
		add := func(text string) *jobv1.LibraryScript {
			putErr := put(text, nil)
			s, err := library.Get(ctx, &jobv1.ScriptRequest{Name: "tidy"})
			if putErr != nil || err != nil || s.GetVersion() != 1 {
				t.Fatalf("added is %v: %v, %v", s, putErr, err)
			}
			return s
		}

		removed := add("echo old")
		_, deleteErr := w.Host.Documents.Delete(ctx, "script", "tidy")
		time.Sleep(2 * document.Linger)
		_, err := w.Host.Documents.Write(ctx, document.Draft{Kind: "search", Name: "drops-the-removal"}, nil)
		if deleteErr != nil || err != nil {
			t.Fatal(deleteErr, err)
		}

		namesake := add("echo new")
		if err := put("echo old, edited", removed); fault.KindOf(err) != fault.Conflict {
			t.Errorf("an edit of the removed script: %v", err)
		}
		if err := put("echo new, edited", namesake); err != nil {
			t.Errorf("an edit of its namesake: %v", err)
		}
	})
}

func TestAScriptThatCannotBeReadIsShownAndNotRun(t *testing.T) {
	t.Parallel()
	w, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	w.WithDocuments("script", "odd")
	library, ref := scriptService{jobsOf(w), func() error { return nil }}, &jobv1.ScriptRequest{Name: "odd"}
	for _, body := range []string{"\xff", "\x12\x04\x1b[2J", "\x12\x01\xff", "\x12\x04true\x78\x01"} {
		if _, err := w.Host.Documents.Write(ctx, document.Draft{Kind: "script", Name: "odd", Body: []byte(body)}, nil); err != nil {
			t.Fatal(err)
		}
		if s, err := library.Get(ctx, ref); err != nil || s.GetProblem() == "" {
			t.Errorf("%q: %v, %v", body, s, err)
		}
		if _, err := library.Prepare(ctx, &jobv1.PrepareScriptRequest{Script: ref}); fault.KindOf(err) != fault.Conflict {
			t.Errorf("%q: %v", body, err)
		}
	}
}
