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

const (
	// helperWord is the last argument of the program where it performs an action.
	helperWord = "perform-action"
	// A result has at most maxChanges, from a journal of at most maxJournal bytes.
	maxChanges = 5000
	maxJournal = 2 << 20
)

// RunHelper is main for the process of an action. For any other command line ours is
// false, and it has done nothing.
func RunHelper(args []string, actions func() []job.Action) (code int, ours bool) {
	if len(args) != 2 || args[1] != helperWord {
		return 0, false
	}
	if os.Getenv(job.MarkVariable) == "" {
		fmt.Fprintf(os.Stderr, "warren: %s is only for the node to run\n", helperWord)
		return 2, true
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	err := perform(ctx, becomeHelper(stop), actions())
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

func perform(ctx context.Context, file *os.File, actions []job.Action) error {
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
			_, err = file.WriteAt(data, size) // over a torn record, if there is one
		}
		if err == nil {
			size += int64(len(data))
		}
		return err
	}
	return action.Do(ctx, job.Call{
		Action: j.action, Stdout: os.Stdout, Stderr: os.Stderr, Thing: os.Getenv(thingVariable), Resumed: j.checkpoint,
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

func findAction(actions []job.Action, asked *jobv1.Action) (job.Action, error) {
	i := slices.IndexFunc(actions, func(a job.Action) bool { return a.Name == asked.GetName() })
	if i < 0 {
		return job.Action{}, fmt.Errorf("this version of warren has no action %.64q", asked.GetName())
	}
	if actions[i].Check == nil {
		return actions[i], nil
	}
	return actions[i], actions[i].Check(asked)
}

// journal is the file that an attempt at an action shares with the node: what is
// asked, and then its changes and checkpoints.
type journal struct {
	action     *jobv1.Action
	changes    []*jobv1.Change
	checkpoint []byte
	size       int64
}

func (j journal) resumable() bool { return j.checkpoint != nil }

func journalPath(dir string, res *jobv1.Result) string {
	return filepath.Join(dir, fmt.Sprintf("%s-%d-%d-%d.journal", res.GetJob(), res.GetVersion(), res.GetRun(), res.GetAttempt()))
}

// journalError is a journal that could not be written.
type journalError struct{ error }

// openJournal begins one, or goes on with the one that is there. Without a path it is
// in memory.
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
			_ = disk.SyncPath(filepath.Dir(path)) // or a checkpoint would be in a file without a name
		}
	}
	if err != nil {
		return f, journalError{err}
	}
	return f, nil
}

// readJournal gives an empty one where there is none.
func readJournal(path string) journal {
	f, err := os.Open(path)
	if err != nil {
		return journal{}
	}
	defer f.Close()
	return parseJournal(f)
}

func parseJournal(f io.ReaderAt) (j journal) {
	data, _ := io.ReadAll(io.NewSectionReader(f, 0, maxJournal))
	for rest, ok := data, true; ok; j.size = int64(len(data) - len(rest)) {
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
