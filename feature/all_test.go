package feature_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/feature"
	"warren/node/api"
	"warren/node/caller"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/node/statedir"
)

// TestFeaturesMeetOnlyInTheList reads the source of every package below this one.
func TestFeaturesMeetOnlyInTheList(t *testing.T) {
	list, err := os.ReadFile("all.go")
	if err != nil {
		t.Fatal(err)
	}
	// These names reach other features' handlers without an import. Each has the only feature
	// that may use it, if there is one.
	reserved := map[string]string{
		"LocalAPI":  "",
		"Unguarded": "monitoring", // which calls its own routes
		"NewLocal":  "jobs",       // whose helper process asks the updated node for its status
	}
	err = filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		own, _, below := strings.Cut(filepath.ToSlash(path), "/")
		if err != nil || !below || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		if own != "internal" && !strings.Contains(string(list), `"warren/feature/`+own+`"`) {
			return fmt.Errorf("all.go does not list the feature %s", own)
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, i := range file.Imports {
			rest, isFeature := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), "warren/feature/")
			if other, _, _ := strings.Cut(rest, "/"); isFeature && other != own && other != "internal" {
				t.Errorf("%s imports the feature %s; declare an interface, and let all.go pass it in", path, other)
			}
		}
		for node := range ast.Preorder(file) {
			selector, ok := node.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			if user, isReserved := reserved[selector.Sel.Name]; isReserved && user != own {
				t.Errorf("%s calls other features through %s; declare an interface, and let all.go pass it in", path, selector.Sel.Name)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func TestFeaturesCallTheLocalAPIAsTheirCaller(t *testing.T) {
	w := hosttest.New(t)
	w.Member.Pending = &statedir.Pending{Phrase: "six words"}
	localAPI := new(host.LocalAPI)
	jobs := jobv1connect.NewJobServiceClient(localAPI.Client())
	refuses := func(uid int, want string) {
		t.Helper()
		_, err := jobs.Get(caller.As(t.Context(), uid), &jobv1.GetJobRequest{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("user %d gets %v, want %q", uid, err, want)
		}
	}
	refuses(0, "does not serve its local API yet")
	api.LocalServer(&api.Local{
		Features: append(feature.All(), localAPI.Feature()), Files: w.Home, Joined: new(atomic.Pointer[api.Member]),
		Membership: func() statedir.Member { return w.Member },
	})
	refuses(0, "waiting for approval")
	refuses(caller.Nobody, "does not answer to user")
}

// A machine that waits for its approval has opened no feature, and must still answer.
func TestEveryCallIsAnsweredBeforeTheMachineIsAMember(t *testing.T) {
	w := hosttest.New(t)
	w.Member.Pending = &statedir.Pending{Phrase: "six words"}
	local := &api.Local{
		Features: feature.All(), Files: w.Home, Joined: new(atomic.Pointer[api.Member]),
		Membership: func() statedir.Member { return w.Member }, Ready: func() bool { return false }, Stop: func(bool) {},
	}
	services, answers := local.Services(), map[string]string{}
	for _, path := range append(local.Procedures(), "/api/v1/query") {
		if strings.HasPrefix(path, "/"+warrenv1connect.CareServiceName) { // it examines this computer
			continue
		}
		r := httptest.NewRequestWithContext(caller.As(t.Context(), 0), http.MethodPost, path, strings.NewReader("{}"))
		r.Header.Set("Content-Type", "application/json")
		answer := httptest.NewRecorder()
		services.ServeHTTP(answer, r)
		if answer.Code != http.StatusUnsupportedMediaType { // which is a stream's answer to this request
			answers[path] = answer.Body.String()
		}
	}
	withoutMesh := map[string]string{
		agentlessv1connect.SourceServiceKindsProcedure: "snmp",
		fleetv1connect.SearchServiceFieldsProcedure:    `"path":"name"`,
		warrenv1connect.ConsoleServiceWhoamiProcedure:  `"mesh":"firm"`,
		jobv1connect.ScriptServiceListProcedure:        "only the starter scripts are listed",
		jobv1connect.ScriptServiceGetProcedure:         "there is no script",
		jobv1connect.ScriptServiceHistoryProcedure:     "there is no script",
		warrenv1connect.NodeServiceStatusProcedure:     "six words",
		warrenv1connect.NodeServiceDownProcedure:       "{}",
	}
	if len(answers) < 100 {
		t.Errorf("only %d calls were answered", len(answers))
	}
	for path, answer := range answers {
		want, works := withoutMesh[path]
		if !works {
			want = "waiting for approval"
		}
		if !strings.Contains(answer, want) {
			t.Errorf("%s answers %.200s, want %q", path, answer, want)
		}
	}
}
