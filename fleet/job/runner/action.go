package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/disk"
)

// An action is work that is built into warren, such as restarting a service. The node runs it in a
// child process of its own binary. The two share a file, the journal: the node writes the request,
// and the action appends the changes that it has made to the machine and its checkpoints. A
// checkpoint is saved state from which the action resumes after a reboot.

const (
	// helperArg is the last argument of the helper: the process in which this binary performs a
	// built-in action.
	helperArg = "perform-action"
	// A result has at most maxChanges changes, from a journal of at most maxJournal bytes.
	maxChanges = 5000
	maxJournal = 2 << 20
)

// RunHelper is the main function of the process that performs an action. For any other command line
// it does nothing, and handled is false.
func RunHelper(args []string, actions func() []job.Action) (code int, handled bool) {
	if len(args) != 2 || args[1] != helperArg {
		return 0, false
	}
	if os.Getenv(job.MarkVariable) == "" {
		fmt.Fprintf(os.Stderr, "warren: %s is only for the node to run\n", helperArg)
		return 2, true
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	err := performAction(ctx, becomeHelper(stop), actions())
	switch {
	case err == nil:
		return 0, true
	case ctx.Err() != nil:
		if !errors.Is(err, context.Canceled) {
			fmt.Fprintln(os.Stderr, err)
		}
		return 128 + int(syscall.SIGTERM), true
	}
	fmt.Fprintln(os.Stderr, err)
	return 1, true
}

// performAction runs the action that the journal in file requests, and appends the action's changes
// and checkpoints to that journal.
func performAction(ctx context.Context, file *os.File, actions []job.Action) error {
	j := parseJournal(file)
	action, err := findAction(actions, j.action)
	if err != nil {
		return err
	}

	var mu sync.Mutex
	size := j.size
	write := func(record *jobv1.JournalRecord, limit int64) error {
		mu.Lock()
		defer mu.Unlock()

		data, err := appendRecord(nil, record)
		if err == nil && size+int64(len(data)) > limit {
			err = errors.New("the action's journal is full")
		}
		if err == nil {
			_, err = file.WriteAt(data, size) // overwrites a partly written record, if there is one
		}
		if err == nil {
			size += int64(len(data))
		}
		return err
	}

	alertSubject := os.Getenv(thingVariable) // set if an alert has started the job
	return action.Do(ctx, job.Call{
		Action: j.action, Stdout: os.Stdout, Stderr: os.Stderr, Thing: alertSubject, Resumed: j.checkpoint,
		// Changes may fill only a quarter of the journal, which leaves room for checkpoints.
		Changed: func(c *jobv1.Change) {
			valid := func(s string) string { return strings.ToValidUTF8(s, "?") }
			c = &jobv1.Change{Kind: valid(c.GetKind()), Subject: valid(c.GetSubject()), Before: valid(c.GetBefore()), After: valid(c.GetAfter()), Security: c.GetSecurity()}
			if err := write(&jobv1.JournalRecord{What: &jobv1.JournalRecord_Change{Change: c}}, maxJournal/4); err != nil {
				fmt.Fprintf(os.Stderr, "the change of %s %s is missing from the result: %v\n", c.GetKind(), c.GetSubject(), err)
			}
		},
		Checkpoint: func(state []byte) error {
			if err := write(&jobv1.JournalRecord{What: &jobv1.JournalRecord_Checkpoint{Checkpoint: state}}, maxJournal); err != nil {
				return err
			}
			return file.Sync()
		},
	})
}

// findAction looks the requested action up by name, and validates its arguments.
func findAction(actions []job.Action, requested *jobv1.Action) (job.Action, error) {
	i := slices.IndexFunc(actions, func(a job.Action) bool { return a.Name == requested.GetName() })
	if i < 0 {
		return job.Action{}, fmt.Errorf("this version of warren has no action %.64q", requested.GetName())
	}
	if actions[i].Check == nil {
		return actions[i], nil
	}
	return actions[i], actions[i].Check(requested)
}

// journal is the content of the file through which an action's process and the node communicate:
// first the requested action, then its changes and checkpoints.
type journal struct {
	action     *jobv1.Action
	changes    []*jobv1.Change
	checkpoint []byte
	size       int64
}

func (j journal) hasCheckpoint() bool { return j.checkpoint != nil }

func journalPath(dir string, res *jobv1.Result) string {
	return filepath.Join(dir, fmt.Sprintf("%s-%d-%d-%d.journal", res.GetJob(), res.GetVersion(), res.GetRun(), res.GetAttempt()))
}

// journalError means that a journal could not be written.
type journalError struct{ error }

// openJournal creates a journal, or continues an existing one. If path is empty, the journal is in
// memory.
func openJournal(path string, action *jobv1.Action) (f *os.File, err error) {
	if path == "" {
		f, err = memoryFile("journal")
	} else {
		f, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	}

	if err == nil && parseJournal(f).action == nil {
		var data []byte
		if data, err = appendRecord(nil, &jobv1.JournalRecord{What: &jobv1.JournalRecord_Action{Action: action}}); err == nil {
			_, err = f.WriteAt(data, 0)
		}
		if path != "" {
			_ = disk.SyncPath(filepath.Dir(path)) // otherwise a checkpoint could be lost with the file's name
		}
	}
	if err != nil {
		return f, journalError{err}
	}
	return f, nil
}

// readJournal returns an empty journal if the file cannot be opened.
func readJournal(path string) journal {
	f, err := os.Open(path)
	if err != nil {
		return journal{}
	}
	defer f.Close()
	return parseJournal(f)
}

// parseJournal decodes the records up to the first incomplete one, and sets size to their length.
func parseJournal(f io.ReaderAt) (j journal) {
	data, _ := io.ReadAll(io.NewSectionReader(f, 0, maxJournal))
	rest := data
	for ok := true; ok; j.size = int64(len(data) - len(rest)) {
		record := &jobv1.JournalRecord{}
		if rest, ok = cutRecord(rest, record); !ok {
			break
		}

		switch what := record.GetWhat().(type) {
		case *jobv1.JournalRecord_Action:
			j.action = what.Action
		case *jobv1.JournalRecord_Change:
			j.changes = append(j.changes, what.Change)
		case *jobv1.JournalRecord_Checkpoint:
			j.checkpoint = append([]byte{}, what.Checkpoint...)
		}
	}
	return j
}
