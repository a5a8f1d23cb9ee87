package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/safetext"
)

// processSelector is an argument of the action process.kill: a pid, a name, or a pid that must have
// a given name.
type processSelector struct {
	pid  int
	name string
}

func parseProcessSelector(word string) (processSelector, error) {
	number, name, hasColon := strings.Cut(word, ":")
	// A word is a name unless its part before the colon is a number. A number with a sign is
	// refused below.
	if digits := strings.TrimLeft(number, "+-"); digits == "" || strings.Trim(digits, "0123456789") != "" {
		if word == "" || len(word) > 255 {
			return processSelector{}, fmt.Errorf("%.40q is not the name of a process", word)
		}
		return processSelector{name: word}, nil
	}

	pid, err := strconv.ParseUint(number, 10, 31)
	hasEmptyName := hasColon && name == ""
	switch {
	case err != nil || pid == 0 || hasEmptyName:
		return processSelector{}, fmt.Errorf("%.40q is not a process; use PID, PID:NAME or NAME", word)
	case pid == 1:
		return processSelector{}, errors.New("process 1 runs the whole machine; use warren reboot or warren shutdown")
	}
	return processSelector{int(pid), name}, nil
}

// signalName returns the signal that the action asks for, without the prefix "SIG".
func signalName(a *jobv1.Action) (string, error) {
	given := a.GetOptions()["signal"]
	name := strings.TrimPrefix(strings.ToUpper(cmp.Or(given, "TERM")), "SIG")
	name = cmp.Or(map[string]string{"1": "HUP", "2": "INT", "3": "QUIT", "9": "KILL", "15": "TERM"}[name], name)
	known := []string{"TERM", "KILL", "HUP", "INT", "QUIT", "USR1", "USR2", "STOP", "CONT"}
	if !slices.Contains(known, name) {
		return "", fmt.Errorf("%.40q is not a signal; use one of %s", given, strings.Join(known, ", "))
	}
	return name, nil
}

func checkKill(a *jobv1.Action) error {
	pidCount := 0
	for _, word := range a.GetArgs() {
		selector, err := parseProcessSelector(word)
		if err != nil {
			return err
		}
		pidCount += min(selector.pid, 1)
	}

	switch {
	case len(a.GetArgs()) == 0:
		return errors.New("name the processes, as PID, PID:NAME or NAME")
	case pidCount > 0 && pidCount < len(a.GetArgs()): // "812 nginx" would end every nginx
		return errors.New("give either pids or names; for one process of a name, use PID:NAME")
	}

	_, err := signalName(a)
	return cmp.Or(err, checkArgsAndOptions(a, "signal"))
}

// process identifies a process. Its start time distinguishes it from a later one with the same pid.
type process struct {
	pid           int
	name, started string
	kernel        bool
}

func (p process) String() string { return fmt.Sprintf("%d (%s)", p.pid, maskUnprintable(p.name)) }

func (p process) isRunning() bool {
	current, ok := readProcess(p.pid)
	return ok && current.started == p.started
}

func (s processSelector) findProcesses() (found []process, err error) {
	if s.pid != 0 {
		p, ok := readProcess(s.pid)
		switch {
		case !ok:
			return nil, fmt.Errorf("there is no process %d; warren top lists them", s.pid)
		case s.name != "" && !p.hasName(s.name):
			return nil, fmt.Errorf("process %d is %q and not %q, so it was left alone", s.pid, p.name, s.name)
		}
		return []process{p}, nil
	}

	found, err = allProcesses()
	found = slices.DeleteFunc(found, func(p process) bool { return !p.hasName(s.name) })
	if len(found) == 0 && err == nil {
		err = fmt.Errorf("no process is called %q; warren top lists them", s.name)
	}
	return found, err
}

// killProcesses is the action process.kill. After SIGTERM or SIGKILL it waits for the processes to
// end, and fails if they do not.
func (m machine) killProcesses(ctx context.Context, c job.Call) error {
	signal, err := signalName(c.Action)
	if err == nil {
		signal, err = nativeSignal(signal)
	}
	if err != nil {
		return err
	}

	var selected, signalled []process
	findErr := tryEach(ctx, c.GetArgs(), func(word string) error {
		selector, err := parseProcessSelector(word)
		if err != nil {
			return err
		}
		found, err := selector.findProcesses()
		selected = append(selected, found...)
		return err
	})

	slices.SortFunc(selected, func(a, b process) int { return cmp.Compare(a.pid, b.pid) })
	signalErr := tryEach(ctx, slices.Compact(selected), func(p process) error {
		err := p.sendSignal(signal)
		if err == nil {
			signalled = append(signalled, p)
		}
		return err
	})
	err = errors.Join(findErr, signalErr)

	// Wait for the processes to end, if the signal should end them. Both times are in seconds.
	const timeout, step = 10, 0.05
	terminates := signal == "TERM" || signal == "KILL"
	if terminates {
		for waited := 0.0; waited < timeout && slices.ContainsFunc(signalled, process.isRunning) && m.sleepSeconds(ctx, step); {
			waited += step
		}
	}

	// Report what has become of each process.
	for _, p := range signalled {
		change := &jobv1.Change{Kind: "process", Subject: p.String(), Before: "running", After: "sent SIG" + signal}
		switch {
		case !terminates:
			fmt.Fprintf(c.Stdout, "sent SIG%s to %s\n", signal, p)
		case !p.isRunning():
			change.After = "ended"
			fmt.Fprintf(c.Stdout, "ended %s\n", p)
		case signal == "KILL":
			err = errors.Join(err, fmt.Errorf("process %s is stuck in the kernel; check the disks and network mounts that it uses", p))
		default:
			err = errors.Join(err, fmt.Errorf("process %s still runs %d s after SIGTERM; try --signal KILL", p, timeout))
		}
		c.Changed(change)
	}
	return err
}

// maskUnprintable replaces unprintable characters in untrusted text with question marks.
func maskUnprintable(s string) string { return safetext.Printable(s, '?') }
