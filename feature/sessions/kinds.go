package sessions

import (
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/fleet/job"
	"warren/session"
	"warren/session/broker"
	"warren/session/files"
	"warren/session/forward"
	"warren/session/screen"
	"warren/session/shell"
)

// kinds are the sessions this machine serves.
func (ss *Sessions) kinds() (own, onHosts []session.Kind) {
	options := []shell.Option{shell.Named(ss.machine.Name), shell.Holding(ss.terminals), shell.PAM(ss.machine.Helper)}
	if ss.machine.Options.HostFiles {
		options = append(options, shell.HostFiles)
	}
	log := ss.machine.Log.With("part", "screen")
	ss.screens = ss.displays(log)
	screens := screen.Config{Backend: ss.screens, Mesh: ss.machine.MeshName, Log: log, ProgramDir: ss.machine.Files.Dir().Path(), Private: ss.machine.Private}
	return append(screen.Kinds(screens), shell.New(options...), forward.New(ss.forwardNetwork()), ss.neighbour,
		files.New(files.Config{Helper: ss.machine.Helper, HostFiles: ss.machine.Options.HostFiles})), nil
}

func runHelper(args []string, _ func() []job.Action) (code int, ours bool) {
	if code, ours := files.RunHelper(args); ours {
		return code, true
	}
	if code, ours := shell.RunHelper(args); ours {
		return code, true
	}
	return runScreenHelper(args)
}

// onSession audits a session, and keeps the machine awake for it. When a private
// machine sleeps is up to its owner.
func (ss *Sessions) onSession(e broker.Event) {
	ss.note(e)
	if e.Kind == broker.SessionOpened && !ss.machine.Private() {
		ss.activity.Hold(e.Session)
	} else if e.Kind == broker.SessionEnded {
		ss.activity.Release(e.Session)
	}
}

// note enters what the broker tells of a session into the audit log.
func (ss *Sessions) note(e broker.Event) {
	n := auditqueue.Event{
		Session: e.Session, Technician: e.Technician, From: e.From, Verb: e.Verb, OSUser: e.OSUser, Reason: e.Reason, Time: e.Time,
	}
	switch e.Kind {
	case broker.SessionOpened:
		n.Kind = warrenv1.NoteKind_NOTE_KIND_OPENED
	case broker.SessionEnded:
		n.Kind = warrenv1.NoteKind_NOTE_KIND_ENDED
	case broker.OfferRefused:
		n.Kind = warrenv1.NoteKind_NOTE_KIND_REFUSED
	case broker.SessionNoted:
		n.Kind = warrenv1.NoteKind_NOTE_KIND_NOTED
	default:
		return
	}
	var failure string
	if e.Err != nil {
		failure = e.Err.Error()
	}
	// The recording comes first, where its readers look for it and where a long text is not cut.
	parts := slices.DeleteFunc([]string{e.Recording, failure, e.What}, func(part string) bool { return part == "" })
	n.Cause = strings.Join(parts, "; ")
	ss.activity.Note(n)
}
