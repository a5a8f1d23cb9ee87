package screen

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/words"
)

// Two people take part in a remote desktop session: the remote technician, and the person who sits
// at the display. If the policy requires consent, that person must first accept a prompt. During
// the session they see a notice, a banner whose Stop button ends it. A viewer is one such session,
// and the viewerSet holds all sessions of this device. words.X.Say() builds the translatable
// message that tells the technician why a session ends.

// AskTime is how long the person at a display has to answer a consent prompt.
const AskTime = 30 * time.Second

// The errors that a Person's methods return.
var (
	// ErrNoConsent means that the person said no.
	ErrNoConsent = errors.New("the person at the device said no")
	// ErrNoAnswer means that nobody answered in time.
	ErrNoAnswer = errors.New("nobody at the device answered")
	// ErrNobody means that nobody who may answer is there: the display is locked, or
	// nobody is logged in.
	ErrNobody = errors.New("nobody is logged in at the device, or its screen is locked")
	// ErrStopped means that the person stopped the session from its notice.
	ErrStopped = errors.New("the person at the device stopped it")
)

// Watching describes a requested or running session to the person at the display.
type Watching struct {
	Technician string
	// Mesh is the name of the warren network that the technician belongs to.
	Mesh string
	// Reason is the technician's stated reason for the session, and may be empty.
	Reason string
	// Control means that the technician also uses the keyboard and pointer.
	Control bool
	// Recorded means that the picture is recorded.
	Recorded bool
	// Since is when the session began or, in a prompt, when it was requested.
	Since time.Time
}

// Person is implemented by a Display that can show prompts and notices to the person who sits at
// it. Its methods may be called from any goroutine. They return an ErrUnable if the display cannot
// show anything.
type Person interface {
	// Ask shows a consent prompt for w, and waits for the answer. It returns nil for yes,
	// ErrNoConsent for no, and ErrNoAnswer after AskTime.
	Ask(ctx context.Context, w Watching) error
	// Tell shows a notice about w until ctx ends. It returns ErrStopped if the person stops the
	// session. It calls shown with true once the notice is on the screen, and with false while it
	// has to open it again. It needs no network.
	Tell(ctx context.Context, w Watching, shown func(bool)) error
}

// askAndNotify asks the person at the display for consent, if the policy requires that. It then
// shows a notice of who is watching until ctx ends. Unless noticeGone is nil, it is closed when the
// notice is gone, also after an error.
func (v *viewer) askAndNotify(ctx context.Context) (noticeGone <-chan struct{}, err error) {
	if err := v.kind.viewers.checkNotBlocked(v.request.Technician); err != nil {
		return nil, err
	}

	person, hasPerson := v.display.(Person)
	details := Watching{
		Technician: v.request.Technician, Mesh: v.kind.viewers.cfg.Mesh, Reason: v.request.Reason,
		Control: v.kind.verb == Control, Since: v.startedAt, Recorded: v.request.Recorder != nil,
	}

	if v.request.Rights.Consent {
		if !hasPerson {
			return nil, &endError{message: words.NobodyToAsk.Say()}
		}

		// Tell the technician's page how long the answer may take.
		asking := &warrenv1.ScreenAsking{Seconds: uint32(AskTime / time.Second)}
		if err := v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Asking{Asking: asking}}); err != nil {
			return nil, err
		}

		// Suspend all remote input, so that only the person at the display can answer.
		endPrompt, err := v.kind.viewers.beginPrompt(details.Technician)
		if err != nil {
			return nil, err
		}
		if err := v.kind.viewers.quiesceInput(ctx); err != nil {
			endPrompt(nil) // no prompt was shown, so nothing counts against the technician
			return nil, err
		}

		v.auditNote("the person at the device is asked, on " + displayLabel(v.display))
		err = person.Ask(ctx, details)
		endPrompt(err)
		if err != nil {
			return nil, consentError(ctx, err)
		}
		if ctx.Err() != nil { // the session ended while the person was agreeing
			return nil, context.Cause(ctx)
		}

		v.auditNote("the person at the device agreed")
		details.Since = time.Now()
	}

	if !hasPerson {
		if v.request.Rights.NoticeOptional {
			v.auditNote("the notice cannot be shown")
		}
		return nil, nil
	}
	return v.showNotice(ctx, person, details)
}

// consentError turns the error of a consent prompt into the error that the technician is shown.
func consentError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, ErrNoConsent):
		return &endError{message: words.SaidNo.Say()}
	case errors.Is(err, ErrNoAnswer):
		return &endError{message: words.NoAnswer.Say()}
	case errors.Is(err, ErrNobody):
		return &endError{message: words.NobodyToAsk.Say()}
	case errors.Is(err, ErrUnable):
		return &endError{message: SentenceOf(err)}
	}
	return &endError{message: words.NotAsked.Say(), cause: err}
}

const (
	// blockDuration is how long a technician who was refused may neither watch nor ask again.
	blockDuration = 2 * time.Minute
	// maxWithdrawn is how many prompts a technician may withdraw within blockDuration. Without a
	// limit they could repeat the prompt until it is accepted by mistake.
	maxWithdrawn = 3
)

// checkNotBlocked refuses a technician who was recently refused or stopped. A page that has missed
// the reason would otherwise reconnect by itself.
func (s *viewerSet) checkNotBlocked(technician string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if until := s.blockedUntil[technician]; time.Now().Before(until) {
		return &endError{message: words.JustSaidNo.Say()}
	}
	return nil
}

// beginPrompt reserves the right to show a consent prompt, of which only one may be open at a time.
// While it is open, all technicians' input is ignored, because it could answer the prompt. Call
// release with the prompt's result.
func (s *viewerSet) beginPrompt(technician string) (release func(answer error), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.prompting {
		return nil, &endError{message: words.AskedAlready.Say(), unavailable: true}
	}

	s.prompting = true
	return func(answer error) {
		// A refusal blocks the technician, and so do too many withdrawn prompts. A person who
		// missed the prompt, or could not be shown it, may be asked again.
		wasMissed := errors.Is(answer, ErrNoAnswer) || errors.Is(answer, ErrNobody) || errors.Is(answer, ErrUnable)
		if answer != nil && !wasMissed {
			if errors.Is(answer, ErrNoConsent) || s.recordWithdrawal(technician) {
				s.blockTechnician(technician)
			}
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		s.prompting = false
	}, nil
}

// recordWithdrawal records a prompt that was abandoned before its answer, and reports whether the
// technician has reached maxWithdrawn.
func (s *viewerSet) recordWithdrawal(technician string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	for name, times := range s.withdrawn {
		if times = slices.DeleteFunc(times, func(at time.Time) bool { return now.Sub(at) > blockDuration }); len(times) == 0 {
			delete(s.withdrawn, name)
		} else {
			s.withdrawn[name] = times
		}
	}

	s.withdrawn[technician] = append(s.withdrawn[technician], now)
	return len(s.withdrawn[technician]) >= maxWithdrawn
}

// quiesceInput prepares for a prompt. It waits for the input that technicians are still typing,
// because a long text with a Tab and an Enter would answer the prompt. It then releases their keys
// and buttons, because a later release would be a click.
func (s *viewerSet) quiesceInput(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, AskTime, &endError{message: words.Typing.Say(), unavailable: true})
	defer cancel()

	s.mu.Lock()
	all := slices.Collect(maps.Keys(s.viewers))
	s.mu.Unlock()

	for _, v := range all {
		if err := v.releaseInput(ctx); err != nil {
			return err
		}
	}
	return nil
}

// blockTechnician keeps a technician out for blockDuration.
func (s *viewerSet) blockTechnician(technician string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	for name, until := range s.blockedUntil {
		if now.After(until) {
			delete(s.blockedUntil, name)
		}
	}
	s.blockedUntil[technician] = now.Add(blockDuration)
}

// isPrompting reports whether a consent prompt is open.
func (s *viewerSet) isPrompting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.prompting
}

// displayLabel names a display and its owner.
func displayLabel(d Display) string {
	if d.Owner() == "" {
		return "display " + d.Name()
	}
	return fmt.Sprintf("display %s of %s", d.Name(), d.Owner())
}

// auditNote adds a note to the audit log.
func (v *viewer) auditNote(what string) {
	if v.request.Note != nil {
		v.request.Note(what)
	}
}
