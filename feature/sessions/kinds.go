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

// sessionKinds returns the kinds of session that this feature serves on this machine. It serves
// none on adopted hosts.
func (ss *Sessions) sessionKinds() (own, onHosts []session.Kind) {
	options := []shell.Option{shell.Named(ss.machine.Name), shell.Holding(ss.terminals), shell.PAM(ss.machine.Helper)}
	if ss.machine.Options.HostFiles {
		options = append(options, shell.HostFiles)
	}

	log := ss.machine.Log.With("part", "screen")
	ss.screens = ss.newScreenBackend(log)
	screens := screen.Config{Backend: ss.screens, Mesh: ss.machine.MeshName, Log: log, ProgramDir: ss.machine.Files.Dir().Path(), Private: ss.machine.Private}

	return append(screen.Kinds(screens), shell.New(options...), forward.New(ss.forwardNetwork()), ss.neighbour,
		files.New(files.Config{Helper: ss.machine.Helper, HostFiles: ss.machine.Options.HostFiles})), nil
}

// runHelper runs this process as the helper of a file, shell or desktop session, and returns its
// exit code. isHelper is false if args name none of those helpers.
func runHelper(args []string, _ func() []job.Action) (code int, isHelper bool) {
	if code, isHelper := files.RunHelper(args); isHelper {
		return code, true
	}
	if code, isHelper := shell.RunHelper(args); isHelper {
		return code, true
	}
	return runScreenHelper(args)
}

// onSessionEvent audits an event of a session, and keeps the machine awake while the session is
// open. A private machine is not kept awake, because its owner decides when it sleeps.
func (ss *Sessions) onSessionEvent(e broker.Event) {
	ss.auditEvent(e)
	if e.Kind == broker.SessionOpened && !ss.machine.Private() {
		ss.activity.Hold(e.Session)
	} else if e.Kind == broker.SessionEnded {
		ss.activity.Release(e.Session)
	}
}

// auditEvent writes an event from the broker to the audit log.
func (ss *Sessions) auditEvent(e broker.Event) {
	entry := auditqueue.Event{
		Session: e.Session, Technician: e.Technician, From: e.From, Verb: e.Verb, OSUser: e.OSUser, Reason: e.Reason, Time: e.Time,
	}
	switch e.Kind {
	case broker.SessionOpened:
		entry.Kind = warrenv1.NoteKind_NOTE_KIND_OPENED
	case broker.SessionEnded:
		entry.Kind = warrenv1.NoteKind_NOTE_KIND_ENDED
	case broker.OfferRefused:
		entry.Kind = warrenv1.NoteKind_NOTE_KIND_REFUSED
	case broker.SessionNoted:
		entry.Kind = warrenv1.NoteKind_NOTE_KIND_NOTED
	default:
		return
	}

	var failure string
	if e.Err != nil {
		failure = e.Err.Error()
	}
	// The recording's text comes first: readers of the log look for it there, and it survives if a
	// long cause is truncated.
	parts := slices.DeleteFunc([]string{e.Recording, failure, e.What}, func(part string) bool { return part == "" })
	entry.Cause = strings.Join(parts, "; ")
	ss.activity.Note(entry)
}
