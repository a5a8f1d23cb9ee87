package client

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/rawconn"
	"warren/session"
	"warren/session/framed"
)

// A CLI command does not connect to a device itself. It asks this machine's node, which opens the
// session (a shell, for example) and relays it over the local socket. A session has one stream of
// messages, and may have side connections, which are additional plain byte streams.

// The paths of the local API at which an HTTP request is upgraded to a raw connection.
const (
	StreamPath = "/warren.v1/stream" // opens a session
	AttachPath = "/warren.v1/attach" // opens a side connection
)

// nodeSilenceTimeout returns how long a CLI command waits for a sign of life from its own node.
func nodeSilenceTimeout() time.Duration { return 30 * time.Second }

// SessionRequest describes a session to open on a device.
type SessionRequest struct {
	Device string
	Verb   string // the kind of session, such as "shell"
	User   string // the OS user on the device
	Reason string // why the technician opens it
	// Payload holds the parameters that are specific to the kind of session.
	Payload []byte
	// Detail is the description that lists of sessions show.
	Detail string
	// Patient makes the session outlast a longer outage. It is for sessions that cannot be resumed.
	Patient bool
	// Transport is the required transport. If it is empty, TCP is used when the device offers it.
	Transport session.Transport
	// Moved is called when the session takes another network path. It may be nil, and must
	// not block.
	Moved func(*warrenv1.Path)
	// Via names a member in the device's LAN that passes the tunnel's packets on, or is empty.
	Via string
}

// Session is the technician's end of a session, and must be closed. If it ends other than with
// io.EOF, Receive returns a fault to show to the user, and Send returns session.ErrLost.
type Session interface {
	session.Stream
	ID() session.ID
	// Path returns the session's initial network path.
	Path() *warrenv1.Path
	// Connect opens a side connection. The session's handler on the device receives label with it.
	Connect(ctx context.Context, label []byte) (session.Conn, error)
}

// MustRecord is the error reason for a session that has ended because it could not be recorded.
const MustRecord = "must-record"

// NoLogin is the error reason for a session whose user PAM has not admitted.
const NoLogin = "no-login"

// RecordedNotice is the message that the CLI prints when Recorded is true.
const RecordedNotice = "This session is recorded."

// Recorded reports whether the device records the session. s may be nil.
func Recorded(s Session) bool {
	known, ok := s.(interface{ Recorded() bool })
	return ok && known.Recorded()
}

// Opener opens sessions. Local implements it for CLI commands, and api.Local inside the node.
type Opener interface {
	// OpenSession opens a session, or returns a fault to show to the user. The session ends with
	// ctx. It is closed cleanly unless the context's cause is session.ErrLost. In that case the
	// device sees a lost session, as it does when the command or its node dies.
	OpenSession(ctx context.Context, r SessionRequest) (Session, error)
}

// OpenSession implements Opener.
func (l *Local) OpenSession(ctx context.Context, r SessionRequest) (Session, error) {
	conn, err := l.dialRaw(ctx, StreamPath, &warrenv1.StreamRequest{
		Device: r.Device, Verb: r.Verb, User: r.User, Reason: r.Reason, Payload: r.Payload, Detail: strings.ToValidUTF8(r.Detail, "?"),
		Patient: r.Patient, Transport: string(r.Transport), Via: r.Via,
	})
	if err != nil {
		return nil, err
	}

	// Beside the messages, the node sends a note when the network path changes, and an encoded
	// error if the session fails.
	reportNewPath := func(note []byte) {
		if path := new(warrenv1.Path); r.Moved != nil && proto.Unmarshal(note, path) == nil {
			r.Moved(path)
		}
	}
	s := &localSession{node: l}
	s.Stream = framed.New(conn, framed.Config{Silence: nodeSilenceTimeout, Ended: fault.Unmarshal, Noted: reportNewPath})

	// The first message describes the opened session.
	first, err := s.Receive(ctx)
	if err == nil {
		err = proto.Unmarshal(first, &s.opened)
	}
	if err != nil {
		_ = s.Stream.Close()
		return nil, err
	}

	s.close = sync.OnceFunc(func() {
		if errors.Is(context.Cause(ctx), session.ErrLost) {
			s.Drop() // no clean end, so that the device sees a lost session
		}
		s.sideConns.Reset()
		_ = s.Stream.Close()
	})
	s.unwatch = context.AfterFunc(ctx, s.close)
	return s, nil
}

// dialRaw opens a raw connection to a path of the node's local API.
func (l *Local) dialRaw(ctx context.Context, path string, request proto.Message) (session.Conn, error) {
	socket, err := l.transport.DialContext(ctx, "", "")
	if err != nil {
		return nil, err
	}

	conn, err := rawconn.Dial(ctx, socket, SocketHost, path, request)
	if errors.Is(err, rawconn.ErrUnknown) {
		return nil, restartNeeded()
	}
	return conn, explainNodeLost(err)
}

func restartNeeded() error {
	return fault.New(fault.Conflict, "this machine's node is running an older version of warren").
		Try("restart it: " + platform.RestartService).Because("older-node")
}

// explainNodeLost reports a lost connection to the local socket as a stopped node.
func explainNodeLost(err error) error {
	if errors.Is(err, session.ErrLost) {
		return fault.New(fault.Unavailable, "this machine's node has stopped: %w", err).Try("warren status").Says(fault.ConnectionLost)
	}
	return err
}

// localSession is a session that the node relays through its local socket.
type localSession struct {
	*framed.Stream
	node      *Local
	opened    warrenv1.StreamOpened
	sideConns session.Conns
	close     func()
	unwatch   func() bool // stops the end of the context from calling close
}

func (s *localSession) ID() (id session.ID) {
	copy(id[:], s.opened.GetSession())
	return id
}

func (s *localSession) Path() *warrenv1.Path { return s.opened.GetPath() }

// Recorded reports whether the device records the session. The function Recorded calls it.
func (s *localSession) Recorded() bool { return s.opened.GetRecorded() }

// DeviceID returns the ID of the session's device. SameDevice calls it.
func (s *localSession) DeviceID() string { return s.opened.GetDeviceId() }

// Technician asks the node who opened the session. It returns "" if that fails.
func (s *localSession) Technician(ctx context.Context) string {
	list, _ := s.node.Sessions.List(ctx, &warrenv1.ListSessionsRequest{})
	for _, open := range list.GetSessions() {
		if open.GetId() == s.ID().String() {
			return open.GetTechnician()
		}
	}
	return ""
}

func (s *localSession) Receive(ctx context.Context) ([]byte, error) {
	message, err := s.Stream.Receive(ctx)
	return message, explainNodeLost(err)
}

func (s *localSession) ReadBytes(ctx context.Context, p []byte) (int, error) {
	n, err := s.Stream.ReadBytes(ctx, p)
	return n, explainNodeLost(err)
}

func (s *localSession) Connect(ctx context.Context, label []byte) (session.Conn, error) {
	conn, err := s.node.dialRaw(ctx, AttachPath, &warrenv1.AttachRequest{Session: s.opened.GetSession(), Label: label})
	if err != nil {
		return nil, err
	}
	return s.sideConns.Add(conn), nil
}

func (s *localSession) Close() error {
	s.unwatch()
	s.close()
	return nil
}
