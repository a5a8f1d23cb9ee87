package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
)

type runResultJSON struct {
	Device string `json:"device"`
	// State is `done`, `failed`, `offline` or `denied`. It is `skipped` where a roll-out has stopped, and
	// `cancelled` after Ctrl-C or `job cancel`. In a job that the controllers keep, it may also be `queued`,
	// `scheduled` or `running`. With `--dry-run` it is `queued`, `offline` or `denied`.
	State string `json:"state"`
	// Exit is null where no program ended by itself, and `reason` then says why. For a server without an agent,
	// it is 1 where the management controller refuses or does not answer.
	Exit *int32 `json:"exit"`
	// Stdout and `stderr` keep up to 16 MiB each, and 256 MiB for all machines together; the controllers
	// [keep less](jobs.md#results). Of a longer output they keep both ends. Bytes that are not UTF-8 become
	// U+FFFD. For a server without an agent, `stdout` says what was sent.
	Stdout string `json:"stdout"`
	Stderr string `json:"stderr"`
	// StdoutSize and `stderr_size` count all bytes of the output, also those that were not kept.
	StdoutSize uint64 `json:"stdout_size"`
	StderrSize uint64 `json:"stderr_size"`
	Reason     string `json:"reason"`
	Hint       string `json:"hint"`
	// Node is the ID of the machine, or of the device without an agent.
	Node    string `json:"node"`
	Version uint32 `json:"version"`
	Run     uint64 `json:"run"`
	Attempt uint32 `json:"attempt"`
	Started string `json:"started"`
	Ended   string `json:"ended"`
	// Changes lists what a built-in action has changed.
	Changes []runChangeJSON `json:"changes"`
	// Customer is there where the machine has one.
	Customer string `json:"customer,omitempty"`
}

type runChangeJSON struct {
	// Kind is `service`, `process`, `boot`, `power`, `package`, `version`, `firmware`, `posture`, `wake`,
	// `account`, `lock` or `folder`.
	Kind     string `json:"kind"`
	Subject  string `json:"subject"`
	Before   string `json:"before"`
	After    string `json:"after"`
	Security bool   `json:"security"`
}

func runResultsOf(results []*jobv1.Result) []runResultJSON {
	out := []runResultJSON{}
	for _, r := range results {
		one := runResultJSON{
			Device: r.GetDevice(), State: client.RunWord(r.GetState()), Exit: r.Exit, Stdout: string(r.GetStdout()), Stderr: string(r.GetStderr()),
			StdoutSize: r.GetStdoutSize(), StderrSize: r.GetStderrSize(), Reason: r.GetReason(), Hint: r.GetHint(), Node: r.GetNode(),
			Version: r.GetVersion(), Run: r.GetRun(), Attempt: r.GetAttempt(), Started: stamp(millis(r.GetStarted())), Ended: stamp(millis(r.GetEnded())),
			Changes: []runChangeJSON{}, Customer: r.GetCustomer(),
		}
		for _, c := range r.GetChanges() {
			one.Changes = append(one.Changes, runChangeJSON{c.GetKind(), c.GetSubject(), c.GetBefore(), c.GetAfter(), c.GetSecurity()})
		}
		out = append(out, one)
	}
	return out
}

// jobJSON has the id twice: as lists have it, and as run has it.
type jobJSON struct {
	ID string `json:"id"`
	// Job is the same as `id`.
	Job     string `json:"job"`
	Version uint32 `json:"version"`
	Name    string `json:"name"`
	Summary string `json:"summary"`
	// State is one of [the states of a job](jobs.md#states).
	State string `json:"state"`
	// Reason says why the job waits or has stopped.
	Reason     string `json:"reason"`
	Author     string `json:"author"`
	ApprovedBy string `json:"approved_by"`
	User       string `json:"user"`
	// Direct means that the job was started with `run`.
	Direct bool `json:"direct"`
	// Scope is the selector of a continuous job.
	Scope []string `json:"scope"`
	// Targets is the number of machines. After `job again --failed`, this and `counts` include the machines that
	// were left out.
	Targets uint32 `json:"targets"`
	// Counts has the number of machines in each state, such as `done` or `queued`.
	Counts  map[string]uint32 `json:"counts"`
	Created string            `json:"created"`
	Expires string            `json:"expires"`
	Next    string            `json:"next"`
	// Customer is there if `customers` has exactly one code.
	Customer string `json:"customer,omitempty"`
	// Customers has the codes of the customers that the job is for.
	Customers []string `json:"customers,omitempty"`
}

func jobOf(j *jobv1.Job) jobJSON {
	out := jobJSON{
		ID: j.GetId(), Job: j.GetId(), Version: j.GetVersion(), Name: j.GetTerms().GetName(), Summary: j.GetSummary(), State: jobStateWord(j.GetState()),
		Reason: j.GetReason(), Author: j.GetAuthor(), ApprovedBy: j.GetApprovedBy(), User: j.GetUser(), Direct: j.GetDirect(), Scope: nonNil(j.GetScope()),
		Targets: j.GetTargets(), Counts: j.GetCounts(), Created: stamp(millis(j.GetCreated())), Expires: stamp(millis(j.GetExpires())), Next: stamp(millis(j.GetNext())),
		Customers: j.GetCustomers(),
	}
	if len(out.Customers) == 1 {
		out.Customer = out.Customers[0]
	}
	if out.Counts == nil {
		out.Counts = map[string]uint32{}
	}
	return out
}

// jobStateWord is "done" or "needs-approval".
func jobStateWord(s jobv1.JobState) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(s.String(), "JOB_STATE_")), "_", "-")
}

// appendLine adds a line of a machine's output, in which nothing drives a terminal
// or passes for the line of another machine.
func appendLine(out []byte, prefix string, line []byte) []byte {
	out = append(out, prefix...)
	for line = bytes.TrimRight(line, "\r\n"); len(line) > 0; {
		r, n := utf8.DecodeRune(line)
		line = line[n:]
		switch {
		case r == '\r': // as progress bars print
			out = append(append(out, '\n'), prefix...)
		case r == '\t' || unicode.IsGraphic(r):
			out = utf8.AppendRune(out, r)
		default:
			out = utf8.AppendRune(out, unicode.ReplacementChar)
		}
	}
	return append(out, '\n')
}

// sameAnswer are machines with the same state, exit code, reason and output.
type sameAnswer struct {
	*jobv1.Result // the first one's
	devices       []string
}

// sameAnswers groups results, the largest group first.
func sameAnswers(results []*jobv1.Result) (out []sameAnswer) {
	index := map[string]int{}
	for _, r := range results {
		key := fmt.Sprintf("%d %s %q %x %x", r.GetState(), exitWord(r), withoutName(r.GetReason(), r.GetDevice()), sha256.Sum256(r.GetStdout()), sha256.Sum256(r.GetStderr()))
		i, seen := index[key]
		if !seen {
			i = len(out)
			index[key] = len(out)
			out = append(out, sameAnswer{Result: r})
		}
		out[i].devices = append(out[i].devices, r.GetDevice())
	}
	slices.SortStableFunc(out, func(a, b sameAnswer) int { return len(b.devices) - len(a.devices) })
	return out
}

// withoutName puts DEVICE for the words of a text that are a machine's name.
func withoutName(text, name string) string {
	words := strings.Split(text, " ")
	for i, word := range words {
		if name != "" && strings.Trim(word, `",;:`) == name {
			words[i] = strings.Replace(word, name, "DEVICE", 1)
		}
	}
	return strings.Join(words, " ")
}

func exitWord(r *jobv1.Result) string {
	if r.Exit == nil {
		return "-"
	}
	return strconv.Itoa(int(r.GetExit()))
}

// isPlainExit tells that a result's reason adds nothing to its exit code.
func isPlainExit(r *jobv1.Result) bool {
	return r.Exit != nil && r.GetReason() == "exit code "+exitWord(r)
}

// whyNotDone is a result's reason and hint.
func whyNotDone(r *jobv1.Result) string {
	if r.GetHint() == "" {
		return r.GetReason()
	}
	return r.GetReason() + "; try: " + r.GetHint()
}

// detail is why a run is not done, else the last line that it printed.
func (s sameAnswer) detail() string {
	const longest = 100
	if s.GetReason() != "" && !isPlainExit(s.Result) {
		if len(s.devices) > 1 {
			return withoutName(whyNotDone(s.Result), s.GetDevice())
		}
		return whyNotDone(s.Result)
	}
	text := bytes.TrimSpace(s.GetStdout())
	other := bytes.TrimSpace(s.GetStderr())
	if len(text) == 0 || s.GetState() != jobv1.State_STATE_DONE && len(other) > 0 {
		text = other
	}
	start := bytes.LastIndexAny(text, "\r\n") + 1
	line := fmt.Sprintf("%.*s", longest, strings.Join(strings.Fields(string(text[start:min(len(text), start+4*longest)])), " "))
	if start > 0 {
		return "... " + line
	}
	return line
}

func byState(a, b sameAnswer) int { return cmp.Compare(a.GetState(), b.GetState()) }

// crowd is how many targets are named one by one where some have no agent.
const crowd = 100

// isCrowd reports whether results are too many to name each.
func isCrowd(results []*jobv1.Result) bool {
	return len(results) > crowd && slices.ContainsFunc(results, func(r *jobv1.Result) bool { return r.GetPolled() != nil })
}

// crowdAnswers groups results that differ only in their devices' labels, as topics do. It
// keeps the largest few groups of each state, and makes one of its others.
func crowdAnswers(results []*jobv1.Result) (out []sameAnswer) {
	answers := sameAnswers(mapped(results, func(r *jobv1.Result) *jobv1.Result {
		label, _, _ := strings.Cut(r.GetDevice(), ".")
		general := strings.NewReplacer("/"+label+"/", "/+/").Replace
		return &jobv1.Result{
			Device: r.GetDevice(), State: r.GetState(), Exit: r.Exit, Hint: r.GetHint(), Stderr: r.GetStderr(),
			Reason: general(r.GetReason()), Stdout: []byte(general(string(r.GetStdout()))),
		}
	}))
	slices.SortStableFunc(answers, byState)
	groups := map[jobv1.State]int{}
	for _, s := range answers {
		switch groups[s.GetState()]++; {
		case groups[s.GetState()] <= few:
			out = append(out, s)
		case groups[s.GetState()] == few+1:
			out = append(out, sameAnswer{&jobv1.Result{State: s.GetState(), Reason: "various answers, which --json lists"}, s.devices})
		default:
			out[len(out)-1].devices = append(out[len(out)-1].devices, s.devices...)
		}
	}
	return out
}

// printResults writes a table with a row for each group of equal answers, those that
// are done first. It names every machine that has failed, except in a crowd.
func printResults(w io.Writer, results []*jobv1.Result) error {
	answers := sameAnswers(results)
	crowded := isCrowd(results)
	slices.SortStableFunc(answers, byState)
	if crowded {
		answers = crowdAnswers(results)
	}
	rows := [][]string{{"MACHINES", "STATE", "EXIT", "DETAIL"}}
	for _, s := range answers {
		names := []string{some(s.devices, 0)}
		if s.GetState() == jobv1.State_STATE_FAILED && !crowded {
			names = wrap(strings.Join(s.devices, ", "), 60)
		}
		rows = append(rows, []string{names[0], client.RunWord(s.GetState()), exitWord(s.Result), s.detail()})
		for _, more := range names[1:] {
			rows = append(rows, []string{more, "", "", ""})
		}
	}
	return writeLines(w, layOut(rows, columns(w)))
}

// resultsSummary is "39 done, 1 failed; 38 said the same, 2 differ."
func resultsSummary(results []*jobv1.Result) string {
	counts := map[jobv1.State]int{}
	var answered []*jobv1.Result
	for _, r := range results {
		counts[r.GetState()]++
		if r.Exit != nil {
			answered = append(answered, r)
		}
	}
	var parts []string
	for s := range jobv1.State(len(jobv1.State_name)) {
		if counts[s] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", counts[s], client.RunWord(s)))
		}
	}
	line := strings.Join(parts, ", ")
	if len(answered) < 2 {
		return line + "."
	}
	switch same := len(sameAnswers(answered)[0].devices); {
	case same == 1:
		return line + "; no two said the same."
	case same == len(answered):
		return fmt.Sprintf("%s; %d said the same.", line, same)
	case same == len(answered)-1:
		return fmt.Sprintf("%s; %d said the same, 1 differs.", line, same)
	default:
		return fmt.Sprintf("%s; %d said the same, %d differ.", line, same, len(answered)-same)
	}
}

// printAnswers prints each distinct output once, below the names of its machines.
func (a *app) printAnswers(results []*jobv1.Result) error {
	for _, s := range sameAnswers(results) {
		if len(s.GetStdout())+len(s.GetStderr()) == 0 {
			continue
		}
		text := fmt.Appendf(nil, "%s (%d):\n", printable(strings.Join(s.devices, ", ")), len(s.devices))
		for _, output := range [][]byte{s.GetStdout(), s.GetStderr()} {
			for line := range bytes.Lines(output) {
				text = appendLine(text, "  ", line)
			}
		}
		if _, err := a.out.Write(text); err != nil {
			return err
		}
	}
	return nil
}
