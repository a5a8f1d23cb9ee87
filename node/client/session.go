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

// Where a node hands out plain connections.
const (
	StreamPath = "/warren.v1/stream"
	AttachPath = "/warren.v1/attach"
)

// OlderNode is the reason of an error where this machine's node has been running
// since before an upgrade.
const OlderNode = "older-node"

// nodeSilence is how long a verb waits for a sign of life of its own node.
func nodeSilence() time.Duration { return 30 * time.Second }

// SessionRequest says what to open where.
type SessionRequest struct {
	Device, Verb, User, Reason string
	// Payload is what the verb's kind reads.
	Payload []byte
	// Detail is what lists of sessions say of it.
	Detail string
	// Patient makes the session outlast a longer outage, for what cannot be resumed.
	Patient bool
	// Transport is what has to carry it. Empty is TCP where the device offers it.
	Transport session.Transport
	// Moved is told when the session takes another path. It may be nil, and must
	// not block.
	Moved func(*warrenv1.Path)
}

// Session is the technician's end of a session. At an end that is not io.EOF,
// Receive gives a fault for people, and Send session.ErrLost. Close it.
type Session interface {
	session.Stream
	ID() session.ID
	// Path is how it travels at first.
	Path() *warrenv1.Path
	// Connect opens a side connection, which the device's kind accepts with label.
	Connect(ctx context.Context, label []byte) (session.Conn, error)
}

// MustRecord is the reason of a fault where a session has ended because it could not be recorded.
const MustRecord = "must-record"

// RecordedNotice is what a command line says when Recorded is true.
const RecordedNotice = "This session is recorded."

// Recorded tells that the device records a session. s may be nil.
func Recorded(s Session) bool {
	known, ok := s.(interface{ Recorded() bool })
	return ok && known.Recorded()
}

// Opener opens sessions: Local in a verb, api.Local inside the node.
type Opener interface {
	// OpenSession gives faults for people. The session ends with ctx: in order,
	// unless the cause is session.ErrLost. It is lost to the device then, as it is
	// when the verb or its node dies.
	OpenSession(ctx context.Context, r SessionRequest) (Session, error)
}

// OpenSession implements Opener.
func (l *Local) OpenSession(ctx context.Context, r SessionRequest) (Session, error) {
	conn, err := l.raw(ctx, StreamPath, &warrenv1.StreamRequest{
		Device: r.Device, Verb: r.Verb, User: r.User, Reason: r.Reason, Payload: r.Payload, Detail: strings.ToValidUTF8(r.Detail, "?"),
		Patient: r.Patient, Transport: string(r.Transport),
	})
	if err != nil {
		return nil, err
	}
	s := &localSession{node: l}
	s.Stream = framed.New(conn, framed.Config{Silence: nodeSilence, Ended: fault.Unmarshal, Noted: func(note []byte) {
		if path := new(warrenv1.Path); r.Moved != nil && proto.Unmarshal(note, path) == nil {
			r.Moved(path)
		}
	}})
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
			s.Drop()
		}
		s.sides.Reset()
		_ = s.Stream.Close()
	})
	s.unwatch = context.AfterFunc(ctx, s.close)
	return s, nil
}

// raw gets a plain connection from the node.
func (l *Local) raw(ctx context.Context, path string, request proto.Message) (session.Conn, error) {
	socket, err := l.transport.DialContext(ctx, "", "")
	if err != nil {
		return nil, err
	}
	conn, err := rawconn.Dial(ctx, socket, SocketHost, path, request)
	if errors.Is(err, rawconn.ErrUnknown) {
		return nil, restartNeeded()
	}
	return conn, nodeLost(err)
}

func restartNeeded() error {
	return fault.New(fault.Conflict, "this machine's node is running an older version of warren").
		Try("restart it: " + platform.RestartService).Because(OlderNode)
}

// nodeLost says what a lost connection to the local socket means.
func nodeLost(err error) error {
	if errors.Is(err, session.ErrLost) {
		return fault.New(fault.Unavailable, "this machine's node has stopped: %w", err).Try("warren status").Says(fault.ConnectionLost)
	}
	return err
}

// localSession is a session that the node passes on through its socket.
type localSession struct {
	*framed.Stream
	node    *Local
	opened  warrenv1.StreamOpened
	sides   session.Conns
	close   func()
	unwatch func() bool
}

func (s *localSession) ID() (id session.ID) {
	copy(id[:], s.opened.GetSession())
	return id
}

func (s *localSession) Path() *warrenv1.Path { return s.opened.GetPath() }

// Recorded is for the function Recorded.
func (s *localSession) Recorded() bool { return s.opened.GetRecorded() }

// DeviceID is for SameDevice.
func (s *localSession) DeviceID() string { return s.opened.GetDeviceId() }

// Technician asks the node who opened the session. It is empty if that fails.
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
	return message, nodeLost(err)
}

func (s *localSession) ReadBytes(ctx context.Context, p []byte) (int, error) {
	n, err := s.Stream.ReadBytes(ctx, p)
	return n, nodeLost(err)
}

func (s *localSession) Connect(ctx context.Context, label []byte) (session.Conn, error) {
	conn, err := s.node.raw(ctx, AttachPath, &warrenv1.AttachRequest{Session: s.opened.GetSession(), Label: label})
	if err != nil {
		return nil, err
	}
	return s.sides.Add(conn), nil
}

func (s *localSession) Close() error {
	s.unwatch()
	s.close()
	return nil
}
