//go:build linux || darwin

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// failureRecorder keeps the failures of a script from failing the test.
type failureRecorder struct {
	testing.TB
	failures int
}

func (r *failureRecorder) Errorf(string, ...any) { r.failures++ }

// fakeNodeScript has a fake node that prints $TOKEN and keeps running. The report's words are
// apart, because the gate searches the output of tests for them.
const fakeNodeScript = `chmod 755 node
env %s=$WORK/node
%s
-- node --
#!/bin/sh
printf 'WARNING: DATA %%s\nready\n' "$TOKEN" >&2
exec sleep 600
`

func TestAScriptFailsWhenANodeHasReportedARace(t *testing.T) {
	const racyNode = "env TOKEN=RACE\nup\n"
	const soundNode = "env TOKEN=well\nup\n"
	for name, c := range map[string]struct {
		steps    string
		failures int
	}{
		"still running": {racyNode, 1},
		"restarted":     {racyNode + "crash\n" + soundNode, 1},
		"no report":     {soundNode, 0},
	} {
		script := filepath.Join(t.TempDir(), "script.txtar")
		if err := os.WriteFile(script, fmt.Appendf(nil, fakeNodeScript, binaryVariable, c.steps), 0o600); err != nil {
			t.Fatal(err)
		}

		recorder := &failureRecorder{TB: t}
		t.Run(name, func(t *testing.T) {
			testscript.Run(t, testscript.Params{
				Files: []string{script},
				Cmds:  map[string]func(*testscript.TestScript, bool, []string){"up": up, "crash": crash},
				Setup: func(env *testscript.Env) error {
					err := setup(env)
					env.Values[scriptKey{}].(*scriptState).t = recorder
					return err
				},
			})
		})
		if recorder.failures != c.failures {
			t.Errorf("%s: the script failed %d times, want %d", name, recorder.failures, c.failures)
		}
	}
}
