package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/shellword"
	"warren/node/client"
)

const (
	// Output that is printed at the end is kept up to keptOfAll bytes, and up to
	// keptOfOne of each stream.
	keptOfAll, keptOfOne = 256 << 20, 16 << 20
	// longestLine is where a line that does not end is broken.
	longestLine = 64 << 10
)

// runView shows a direct job as it goes.
type runView struct {
	app           *app
	single, group bool
	job           *jobv1.Job
	machines      []*runMachine // by name
	byName        map[string]*runMachine
	width         int  // of the longest name
	drawn         bool // the progress line is on the screen
}

type runMachine struct {
	result         *jobv1.Result
	stdout, stderr runStream
}

// runStream is the standard output or error of one machine.
type runStream struct {
	kept client.Excerpt
	line []byte // that has not ended yet
	// missed is how many bytes the machine had dropped before they could be shown.
	missed uint64
}

func newRunView(a *app, p *jobv1.PreviewResponse, group bool) *runView {
	v := &runView{app: a, single: p.GetSingle(), group: group && !p.GetSingle(), byName: map[string]*runMachine{}}
	kept := client.Excerpt{Limit: min(keptOfOne, keptOfAll/2/max(1, len(p.GetTargets())))}
	for _, r := range p.GetTargets() {
		m := &runMachine{&jobv1.Result{Device: r.GetDevice(), Node: r.GetNode(), State: jobv1.State_STATE_QUEUED}, runStream{kept: kept}, runStream{kept: kept}}
		if r.GetState() == jobv1.State_STATE_DENIED {
			m.result = r
		}
		v.machines = append(v.machines, m)
		v.byName[r.GetDevice()] = m
		v.width = max(v.width, len(r.GetDevice()))
	}
	return v
}

// watch shows events to their end. It calls stop at each signal, and gives the first.
func (v *runView) watch(events <-chan *jobv1.RunEvent, ends <-chan os.Signal, stop func(first bool)) (interrupt os.Signal) {
	var redraw <-chan time.Time
	if isTerminal(v.app.err) && !v.single {
		redraw = time.Tick(meterInterval)
	}
	defer v.erase()
	for {
		select {
		case e, open := <-events:
			if !open {
				return interrupt
			}
			v.take(e)
		case <-redraw:
			v.draw()
		case s := <-ends:
			waits := interrupt == nil && (s == os.Interrupt || s == syscall.SIGTERM)
			interrupt = cmp.Or(interrupt, s)
			if waits {
				v.say("Cancelling; Ctrl-C again stops waiting for that.")
			}
			stop(waits)
		}
	}
}

func (v *runView) take(e *jobv1.RunEvent) {
	if j := e.GetJob(); j != nil {
		v.job = j
		switch {
		case j.GetNext() != 0:
			v.say("Ring %d of %d has ended; the next starts at %s.", j.GetRing(), j.GetRings(), clock(millis(j.GetNext())))
		case j.GetRings() > 1 && j.GetState() == jobv1.JobState_JOB_STATE_RUNNING:
			v.say("Ring %d of %d.", j.GetRing(), j.GetRings())
		}
	}
	if e.GetUpdate() == nil {
		return
	}
	name := e.GetDevice()
	u := e.GetUpdate()
	m := v.byName[name]
	if m == nil { // renamed or denied since the preview
		m = v.adopt(name, u.GetResult())
	}
	v.output(name, &m.stdout, v.app.out, u.GetStdoutOffset(), u.GetStdout())
	v.output(name, &m.stderr, v.app.err, u.GetStderrOffset(), u.GetStderr())
	switch r := u.GetResult(); {
	case r == nil:
	case client.RunOver(r.GetState()):
		m.result = r
		v.endLines(m)
	default:
		m.result = r
		if strings.HasPrefix(r.GetReason(), "it is on probation") { // a usual step, and no fault
			v.say("Checking that %s can still be reached. If not, it undoes the change.", name)
		} else if r.GetReason() != "" {
			v.say("warren: %s: %s", name, printable(r.GetReason()))
		}
	}
}

func (v *runView) adopt(name string, r *jobv1.Result) *runMachine {
	i := slices.IndexFunc(v.machines, func(m *runMachine) bool { return m.result.GetNode() == r.GetNode() })
	if i < 0 {
		i = len(v.machines)
		v.machines = append(v.machines, &runMachine{result: &jobv1.Result{Device: name}})
	}
	v.byName[name] = v.machines[i]
	return v.machines[i]
}

func (v *runView) output(name string, s *runStream, w io.Writer, offset uint64, piece []byte) {
	if len(piece) == 0 {
		return
	}
	missed := offset - min(offset, s.kept.Size())
	s.kept.Add(offset, piece)
	if v.app.json || v.group {
		return
	}
	s.missed += missed
	if missed > 0 {
		v.write(w, s.end(v.prefix(name)))
	}
	if v.single {
		v.write(w, piece)
		return
	}
	v.write(w, s.lines(v.prefix(name), piece))
}

func (v *runView) prefix(name string) string { return fmt.Sprintf("%-*s ", v.width+1, name+":") }

func (v *runView) endLines(m *runMachine) {
	prefix := v.prefix(m.result.GetDevice())
	v.write(v.app.out, m.stdout.end(prefix))
	v.write(v.app.err, m.stderr.end(prefix))
	if missed := m.stdout.missed + m.stderr.missed; missed > 0 {
		v.say("warren: %s: %s of its output is missing, because it printed much while it was not connected; try: warren shell %[1]s -- CMD, which loses nothing",
			m.result.GetDevice(), size(missed))
	}
}

// lines returns those that piece completes, each behind the prefix.
func (s *runStream) lines(prefix string, piece []byte) (out []byte) {
	rest := append(s.line, piece...)
	for {
		end := bytes.IndexByte(rest, '\n') + 1
		if (end == 0 || end > longestLine) && len(rest) > longestLine {
			for end = longestLine; end > longestLine-utf8.UTFMax && !utf8.RuneStart(rest[end]); {
				end--
			}
		}
		if end == 0 {
			s.line = append(s.line[:0], rest...)
			return out
		}
		out = appendLine(out, prefix, rest[:end])
		rest = rest[end:]
	}
}

// end returns the line that has not ended, if there is one.
func (s *runStream) end(prefix string) (out []byte) {
	if len(s.line) > 0 {
		out = appendLine(nil, prefix, s.line)
		s.line = nil
	}
	return out
}

// write ignores errors: a closed pipe comes as a signal.
func (v *runView) write(w io.Writer, text []byte) {
	if len(text) > 0 {
		v.erase()
		_, _ = w.Write(text)
	}
}

func (v *runView) say(format string, args ...any) {
	v.erase()
	v.app.say(format, args...)
}

func (v *runView) erase() {
	if v.drawn {
		fmt.Fprint(v.app.err, "\r\x1b[K")
		v.drawn = false
	}
}

func (v *runView) draw() {
	var ended, failed int
	var running []string
	for _, m := range v.machines {
		switch s := m.result.GetState(); {
		case s == jobv1.State_STATE_RUNNING:
			running = append(running, m.result.GetDevice())
		case s == jobv1.State_STATE_FAILED:
			ended++
			failed++
		case client.RunOver(s):
			ended++
		}
	}
	line := fmt.Sprintf("%d of %d ended", ended, len(v.machines))
	if failed > 0 {
		line += fmt.Sprintf(", %d failed", failed)
	}
	if len(running) > 0 {
		line += "; running on " + some(running, 0)
	}
	if width := columns(v.app.err); width > 0 {
		line = line[:min(len(line), width-1)]
	}
	fmt.Fprint(v.app.err, "\r\x1b[K"+line)
	v.drawn = true
}

// abandon ends the runs whose end was not heard.
func (v *runView) abandon(state jobv1.State, reason string) {
	for _, m := range v.machines {
		if r := m.result; !client.RunOver(r.GetState()) {
			r.State = state
			r.Reason = reason
			r.Started = cmp.Or(r.GetStarted(), v.job.GetCreated())
			v.endLines(m)
		}
	}
}

type runJSON struct {
	Job string `json:"job"`
	// Results are sorted by name.
	Results []runResultJSON `json:"results"`
}

// report prints what is left to say once the job is over.
func (v *runView) report(spec *jobv1.Spec) error {
	var results []*jobv1.Result
	for _, m := range v.machines {
		m.result.Stdout, m.result.Stderr = m.stdout.kept.Bytes(), m.stderr.kept.Bytes()
		results = append(results, m.result)
	}
	if v.app.json {
		// JSON of run, service start, service stop, service restart, service enable, service disable, process
		// kill, reboot, shutdown, software install, software remove, patches apply, patches undo, posture fix,
		// posture accept, posture scan, sensors set, sensors forget, vms resize, vms tag.
		return v.app.printJSON(runJSON{v.job.GetId(), runResultsOf(results)})
	}
	if v.group {
		if err := v.app.printAnswers(results); err != nil {
			return err
		}
	}
	if !v.single {
		v.say("")
		if err := printResults(v.app.err, results); err != nil {
			return err
		}
		v.say("Job %s: %s", short(v.job.GetId()), resultsSummary(results))
	}
	var kept []string
	for _, r := range results {
		if spec.GetWork().GetUndo() != nil && r.GetState() == jobv1.State_STATE_DONE {
			kept = append(kept, r.GetDevice())
		}
	}
	if len(kept) > 0 {
		v.say("The change is kept on %s, which could still be reached.", some(kept, 0))
	}
	if names := failedWithoutUndo(spec.GetWork(), results); len(names) > 0 {
		v.say("The undo script was not run on %s, where the work failed: it runs only on a machine that is cut off.", some(names, 0))
	}
	notFound := func(r *jobv1.Result) bool { return r.GetExit() == 127 }
	if argv := spec.GetWork().GetCommand().GetArgv(); isLine(argv) && slices.ContainsFunc(results, notFound) {
		v.say("warren: a command runs without a shell; try: -- sh -c %s", printable(shellword.Quote(strings.TrimSpace(argv[0]))))
	}
	return nil
}

// failedWithoutUndo names the machines on which the work has failed and its undo script was not run.
// A run that was undone has no exit code.
func failedWithoutUndo(work *jobv1.Work, results []*jobv1.Result) []string {
	if work.GetUndo() == nil {
		return nil
	}
	var names []string
	for _, r := range results {
		endedByItself := r.Exit != nil || r.GetReason() == client.TimedOut
		if r.GetState() == jobv1.State_STATE_FAILED && endedByItself {
			names = append(names, r.GetDevice())
		}
	}
	return names
}
