package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

// keptOfTest bounds each stream of a test's output, in bytes.
const keptOfTest = 1 << 20

type scriptTestJSON struct {
	Name   string `json:"name"`
	Passed bool   `json:"passed"`
	// Reason says why the test has failed.
	Reason string `json:"reason"`
	Job    string `json:"job"`
	// Exit is null where the script did not end by itself.
	Exit   *int32 `json:"exit"`
	Stdout string `json:"stdout"`
	Stderr string `json:"stderr"`
}

func newScriptTest(a *app) *cobra.Command {
	var user string
	timeout := span(5 * time.Minute)
	cmd := &cobra.Command{
		Use:   "test SCRIPT|FILE DEVICE",
		Short: "Run a script's tests on a machine",
		Long: `Run the tests in a script's header on one machine, each as a job, and compare exit
code and output. They really run there, so name a machine that may be changed.
A word with a dot or a slash is a file, which need not be in the library.

The exit code is 1 if a test fails.`,
		Example: "  warren script test free-disk-space lab-1\n  warren script test ./tidy.sh lab-1",
		Args:    exactArgs("SCRIPT", "DEVICE"),
		ValidArgsFunction: func(cmd *cobra.Command, given []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(given) == 1 {
				return devices(a.names(cmd.Context())), cobra.ShellCompDirectiveNoFileComp
			}
			return a.completing(scriptNames)(cmd, given, typed)
		},
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if timeout <= 0 || time.Duration(timeout) > client.MaxTimeout {
				return fault.New(fault.Invalid, "--timeout must be between 1s and 7d")
			}
			s, foreign, err := a.scriptToTest(ctx, c, args[0])
			if err != nil {
				return err
			}
			spec := &jobv1.Spec{Selector: args[1:], User: cmp.Or(user, s.GetUser()), Terms: &jobv1.Terms{TimeoutSeconds: wholeSeconds(timeout)}}
			if err := a.previewTests(ctx, c, s, spec, foreign); err != nil {
				return err
			}
			return a.runTests(ctx, c, s, spec)
		}),
	}
	cmd.Flags().StringVarP(&user, "user", "u", "", "user on the machine (default: the script's, else your user name here)")
	cmd.Flags().Var(&timeout, "timeout", "end a test after this long")
	return cmd
}

// scriptToTest returns a script that has tests, and whether to ask before they run.
func (a *app) scriptToTest(ctx context.Context, c *client.Local, word string) (s *jobv1.LibraryScript, foreign bool, err error) {
	isFile := strings.ContainsAny(word, `./\`)
	if isFile {
		name, content, unreadable := a.scriptFile(word)
		if unreadable != nil {
			return nil, false, unreadable
		}
		s, err = client.ParseScript(name, content)
	} else {
		s, err = getScript(ctx, c, word)
	}
	a.warnOfScript(s)
	switch {
	case err != nil:
		return nil, false, err
	case len(s.GetTests()) == 0:
		return nil, false, fault.New(fault.Invalid, "%s has no tests", printable(word)).Try("warren script show set-time-zone, whose header has some")
	case isFile:
		return s, false, nil
	}
	// Whether this version may be run at all is for the node to say.
	work, _, err := client.BindTest(s, s.GetTests()[0])
	if err != nil {
		return nil, false, err
	}
	maps.DeleteFunc(work.GetParameters(), func(_, value string) bool { return value == "" })
	p, err := c.Scripts.Prepare(ctx, &jobv1.PrepareScriptRequest{
		Script: &jobv1.ScriptRequest{Name: s.GetName(), Version: s.GetVersion()}, Parameters: work.GetParameters(), Secrets: work.GetSecrets(),
	})
	if err == nil && (p.GetScript().GetAuthor() != s.GetAuthor() || string(p.GetWork().GetScript().GetText()) != s.GetText()) {
		err = fault.New(fault.Conflict, "the script has just changed, so nothing was started").Try("again")
	}
	return s, p.GetForeign(), err
}

// previewTests refuses anything but one machine that can run them, and pins spec to it.
func (a *app) previewTests(ctx context.Context, c *client.Local, s *jobv1.LibraryScript, spec *jobv1.Spec, foreign bool) (err error) {
	if spec.Work, _, err = client.BindTest(s, s.GetTests()[0]); err != nil {
		return err
	}
	p, err := c.Runs.Preview(ctx, spec)
	if err != nil {
		return err
	}
	if !p.GetSingle() {
		return fault.New(fault.Invalid, "tests run on one machine").Try("the name of a device")
	}
	target := p.GetTargets()[0]
	if target.GetState() == jobv1.State_STATE_DENIED {
		return runFault(target)
	}
	spec.Previewed = p.GetDigest()
	if s.GetAuthor() != "" {
		a.say("%s", scriptOrigin(s))
	}
	what := fmt.Sprintf("%s as %s on %s", count(uint64(len(s.GetTests())), "test"), printable(p.GetUser()), target.GetDevice())
	if foreign {
		return a.confirm("Run " + what + "?")
	}
	a.say("Running %s.", what)
	return nil
}

func (a *app) runTests(ctx context.Context, c *client.Local, s *jobv1.LibraryScript, spec *jobv1.Spec) (err error) {
	var results []scriptTestJSON
	passed := 0
	for _, t := range s.GetTests() {
		if spec.Work, spec.Secrets, err = client.BindTest(s, t); err != nil {
			return err
		}
		spec.Terms.Reason = "test: " + t.GetName()
		id, r, err := runOnce(ctx, c, spec)
		if err != nil {
			return err
		}
		why := client.JudgeTest(t, r)
		results = append(results, scriptTestJSON{t.GetName(), why == "", why, id, r.Exit, string(r.GetStdout()), string(r.GetStderr())})
		if why == "" {
			passed++
		}
		if !a.json {
			a.printTest(t, r, why)
		}
	}
	if a.json {
		// JSON of script test.
		err = a.printJSON(results)
	} else {
		a.say("%d passed, %d failed.", passed, len(results)-passed)
	}
	if err == nil && passed < len(results) {
		return exitCode(1)
	}
	return err
}

func (a *app) printTest(t *jobv1.ScriptTest, r *jobv1.Result, why string) {
	if why == "" {
		fmt.Fprintf(a.out, "ok    %s\n", t.GetName())
		return
	}
	text := fmt.Appendf(nil, "FAIL  %s: %s\n", t.GetName(), printable(why))
	for line := range bytes.Lines(r.GetStdout()) {
		text = appendLine(text, "      stdout: ", line)
	}
	for line := range bytes.Lines(r.GetStderr()) {
		text = appendLine(text, "      stderr: ", line)
	}
	fmt.Fprintf(a.out, "%s", text)
}

// runOnce runs a direct job on one machine, and gives its result with the output.
func runOnce(ctx context.Context, c *client.Local, spec *jobv1.Spec) (id string, r *jobv1.Result, _ error) {
	if err := unlockFirst(ctx, c); err != nil {
		return "", nil, err
	}
	stream, err := rpc.Open(c.Runs.Run(ctx, &jobv1.RunRequest{Spec: spec}))
	if err != nil {
		return "", nil, err
	}
	defer stream.Close()
	stdout := client.Excerpt{Limit: keptOfTest}
	stderr := client.Excerpt{Limit: keptOfTest}
	r = &jobv1.Result{}
	for stream.Receive() {
		e := stream.Msg()
		u := stream.Msg().GetUpdate()
		id, r = cmp.Or(e.GetJob().GetId(), id), cmp.Or(u.GetResult(), r)
		r.Device = cmp.Or(e.GetDevice(), r.GetDevice())
		stdout.Add(u.GetStdoutOffset(), u.GetStdout())
		stderr.Add(u.GetStderrOffset(), u.GetStderr())
	}
	if err := stream.Err(); err != nil {
		return "", nil, err
	}
	if state := r.GetState(); state == jobv1.State_STATE_DENIED || state == jobv1.State_STATE_OFFLINE {
		return "", nil, runFault(r)
	}
	r.Stdout, r.Stderr = stdout.Bytes(), stderr.Bytes()
	return id, r, nil
}
