package screen

import (
	"context"
	"errors"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/session/screen/words"
)

// A technician with control can have the screen locked when the session ends, and can block the
// keyboard and mouse at the device meanwhile.

// A screen has lockTimeout to report that it is locked, and is asked every lockPollInterval.
const lockTimeout, lockPollInterval = 3 * time.Second, 100 * time.Millisecond

// pauseAfterEscape keeps technicians from blocking again right after the person has ended a block.
const pauseAfterEscape = 2 * time.Minute

// Locker is implemented by a Display whose screen can be locked. Its methods work until Close, even
// after the context of Open has ended.
type Locker interface {
	// IsLocked returns an error if there is nothing that Lock could ask.
	IsLocked(ctx context.Context) (bool, error)
	// Lock asks the desktop to lock, and does not wait for it.
	Lock(ctx context.Context) error
}

// Blocker is implemented by a Display whose own keyboard and mouse can be blocked.
type Blocker interface {
	// Block shows a notice, blocks the input, and calls began, which must not wait. It gives the
	// input back when ctx ends, when the notice cannot be seen, and when this process dies. It
	// returns ErrStopped if the person has pressed the key that the notice names.
	Block(ctx context.Context, w Watching, began func()) error
}

// safeguardWishes are a viewer's requests that its loop has not handled yet. nil is no request.
type safeguardWishes struct{ lock, block *bool }

// inputBlock is a running call of Blocker.Block.
type inputBlock struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// allowsSafeguards reports whether the session may lock or block at all.
func (v *viewer) allowsSafeguards() bool {
	isPrivate := v.kind.viewers.cfg.Private
	return v.kind.verb == Control && (isPrivate == nil || !isPrivate())
}

func (v *viewer) locker() (Locker, bool) {
	l, ok := v.display.(Locker)
	return l, ok && v.allowsSafeguards()
}

func (v *viewer) blocker() (Blocker, bool) {
	b, ok := v.display.(Blocker)
	return b, ok && v.allowsSafeguards() && v.request.Rights.Block
}

// updateSafeguards applies the viewer's requests, and tells it what is in force.
func (v *viewer) updateSafeguards(ctx context.Context) error {
	v.mu.Lock()
	wishes := v.wishes
	v.wishes = safeguardWishes{}
	v.mu.Unlock()

	if wishes.lock != nil {
		v.setLockOnLeaving(ctx, *wishes.lock)
		confirmation := &warrenv1.ScreenEvent_LocksOnLeaving{LocksOnLeaving: v.lockOnLeaving != nil}
		if err := v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: confirmation}); err != nil {
			return err
		}
	}
	if wishes.block != nil {
		v.endBlock()
		if *wishes.block {
			v.beginBlock(ctx)
		}
	}

	if blocked := v.inputBlocked.Load(); blocked != v.toldBlocked {
		v.toldBlocked = blocked
		return v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_InputBlocked{InputBlocked: blocked}})
	}
	return nil
}

func (v *viewer) setLockOnLeaving(ctx context.Context, wanted bool) {
	v.lockOnLeaving = nil
	if !wanted {
		return
	}

	if locker, ok := v.locker(); ok {
		ctx, cancel := context.WithTimeout(ctx, lockTimeout)
		defer cancel()
		if _, err := locker.IsLocked(ctx); err == nil {
			v.lockOnLeaving = locker
			return
		}
	}
	v.queueNote(words.NoLock.Say())
}

// lockIfWanted runs when the session has ended, and notes the outcome in the audit log.
func (v *viewer) lockIfWanted(ctx context.Context) {
	if v.lockOnLeaving == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockTimeout)
	defer cancel()
	if err := v.lockOnLeaving.Lock(ctx); err != nil {
		v.auditNote("the screen could not be locked: " + err.Error())
		return
	}

	for retry.Pause(ctx, lockPollInterval) {
		if locked, _ := v.lockOnLeaving.IsLocked(ctx); locked {
			v.auditNote("the screen was locked")
			return
		}
	}
	v.auditNote("the screen was told to lock, but its desktop has not confirmed that")
}

func (v *viewer) beginBlock(ctx context.Context) {
	blocker, ok := v.blocker()
	if !ok {
		v.queueNote(words.NoBlock.Say())
		return
	}
	if ended := v.kind.viewers.personEndedBlock.Load(); ended != nil && time.Since(*ended) < pauseAfterEscape {
		v.queueNote(words.BlockEnded.Say())
		return
	}

	// The block outlasts the session until the screen is locked.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	block := &inputBlock{cancel: cancel, done: make(chan struct{})}
	v.block = block
	go func() { // endBlock waits for it
		defer close(block.done)
		v.runBlock(ctx, blocker)
	}()
}

func (v *viewer) runBlock(ctx context.Context, blocker Blocker) {
	err := blocker.Block(ctx, Watching{Technician: v.request.Technician}, func() {
		v.auditNote("the keyboard and mouse at the device are blocked")
		v.inputBlocked.Store(true)
		v.wake()
	})

	outcome := "the keyboard and mouse at the device work again"
	if errors.Is(err, ErrStopped) {
		outcome = "the person at the device ended the block"
		v.kind.viewers.personEndedBlock.Store(new(time.Now()))
		v.queueNote(words.BlockEnded.Say())
	} else if err != nil && ctx.Err() == nil {
		v.queueNote(words.NotBlocked.Say(err.Error()))
	}

	if v.inputBlocked.Swap(false) {
		v.auditNote(outcome)
		v.wake()
	}
}

// endBlock returns once the person has their input back.
func (v *viewer) endBlock() {
	if v.block != nil {
		v.block.cancel()
		<-v.block.done
		v.block = nil
	}
}
