package runner

import (
	"context"
	"os"
	"sync"
	"time"

	"warren/internal/retry"
)

// This file lets the node tell a reboot that a job has caused from an unexpected one. A built-in
// action saves its state (a checkpoint) in its journal file before it reboots, so that reboot can
// be announced in advance. For a script, the only evidence is that it was running at the time.

// journalPoll is how often an action's journal is checked for an imminent reboot. It is well below
// the time that an action waits between its checkpoint and its reboot.
const journalPoll = 200 * time.Millisecond

// scriptRebootWindow covers the minute that shutdown -r waits by default.
const scriptRebootWindow = 2 * time.Minute

// watchForReboot announces the reboot that the attempt's action may order. Calling stop withdraws
// the announcement, unless ctx has ended: then the node is going down with the machine.
func (a *attempt) watchForReboot(ctx context.Context) (stop func()) {
	watching, cancel := context.WithCancel(ctx)
	journal := a.journal

	var watcher sync.WaitGroup
	watcher.Go(func() {
		if !a.awaitRebootOrder(watching, journal) {
			return
		}
		withdraw := a.cfg.AnnounceReboot()
		<-watching.Done()
		if ctx.Err() == nil {
			withdraw()
		}
	})

	return func() {
		cancel()
		watcher.Wait()
	}
}

// awaitRebootOrder waits for a checkpoint that orders a reboot. It returns false if ctx ends first.
func (r *Runner) awaitRebootOrder(ctx context.Context, journal string) bool {
	var size int64
	for retry.Pause(ctx, journalPoll) {
		info, err := os.Stat(journal)
		if err != nil || info.Size() == size {
			continue
		}

		size = info.Size()
		if r.cfg.OrdersReboot(readJournal(journal).checkpoint) {
			return true
		}
	}
	return false
}

// countRunning counts the attempt's program as running until ended is called.
func (a *attempt) countRunning() (ended func()) {
	a.programs.Add(1)
	return func() {
		if a.job.Work.GetAction() == nil {
			a.scriptEnded.Store(new(a.now()))
		}
		a.programs.Add(-1)
	}
}

// MayHaveOrderedReboot reports whether a reboot that begins now is attributed to a job: a job is
// running, or a script or command has just ended. Checks do not count.
func (r *Runner) MayHaveOrderedReboot() bool {
	if r.programs.Load() > 0 {
		return true
	}
	ended := r.scriptEnded.Load()
	return ended != nil && r.now().Sub(*ended) < scriptRebootWindow
}
