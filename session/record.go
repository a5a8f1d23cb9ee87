package session

// Record says whether a session is recorded. The higher value is the stricter one.
type Record uint8

const (
	// RecordNothing is what grants say by default.
	RecordNothing Record = iota
	// RecordIfPossible lets a session go on when its recording fails.
	RecordIfPossible
	// RecordRequired refuses or ends a session whose recording fails.
	RecordRequired
)

// The kinds of recordings.
const (
	TerminalRecording = "terminal"
	CommandRecording  = "command"
	DesktopRecording  = "desktop"
)

// Subject describes what a recording shows.
type Subject struct {
	// Kind is empty for a session that shows the technician nothing.
	Kind string
	// Resumes is the ID of the still running terminal that the session attaches to, if any.
	Resumes string
	// Watches names that terminal's owner, if the technician only watches the terminal.
	Watches string
	// TakenFrom names the terminal's former owner, whose output the session may begin with.
	TakenFrom string
}

// Recordable is a Kind that passes the output it sends the technician to Request.Recorder.
type Recordable interface {
	Subject(r Request) Subject
}

// EventKind says what the data of a recorded event is. Recordings store these numbers.
type EventKind uint8

const (
	// EventOutput is what a terminal or a command printed.
	EventOutput EventKind = 1
	// EventSize is a terminal's size as text, columns first: "80x24".
	EventSize EventKind = 2
	// EventCommand is the command line that the session was opened with.
	EventCommand EventKind = 3
	// EventScreen is a message from a display to its viewer: see package screen.
	EventScreen EventKind = 4
	// EventSnapshot is a screen message that was recorded but not sent to the viewer. The snapshots
	// at a seek point paint the whole picture. A player that started earlier skips them.
	EventSnapshot EventKind = 5
)

// MaxEvent bounds the data of one event, in bytes.
const MaxEvent = 64 << 10

// Recorder stores the output that is sent to a technician. Any goroutine may call it. It reports no
// errors, because the broker itself ends a session that must not continue without its recording.
type Recorder interface {
	// Add copies an event of at most MaxEvent bytes. It blocks only while the disk is far behind.
	Add(kind EventKind, data []byte)
	// SeekPoint says that a replay can begin with the next event.
	SeekPoint()
	// Cut says that the rest of the session is left out.
	Cut()
	// OmitInput counts bytes of standard input that no terminal echoes, and that so leave no trace.
	OmitInput(bytes int)
}
