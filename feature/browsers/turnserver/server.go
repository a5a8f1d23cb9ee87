package turnserver

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/pion/logging"
	"github.com/pion/turn/v5"

	browserv1 "warren/api/warren/browser/v1"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// The two sides of a room.
const (
	Guest      = "guest"
	Technician = "technician"
)

// Port is the standard UDP port of STUN and TURN.
const Port = 3478

const (
	realm = "warren"
	// holdTime is how long a room lasts after the latest call of Hold. The browsers' pages give up
	// sooner than that.
	holdTime         = 2 * time.Minute
	maxRoomsPerOwner = 128
	// maxCredential is the longest room name or password, in bytes.
	maxCredential = 64
)

// Username returns the TURN user name for one side of a room.
func Username(room, side string) string { return side + ":" + room }

// Server is the TURN server of an ingress. The zero value is ready for Run.
type Server struct {
	mu       sync.Mutex
	listener *peertls.Pipe // gets TCP connections from ServeTCP; nil unless Run is running
	udpPort  int
	rooms    map[string]*room
	streams  map[string]*stream // by remote address
}

// Run answers STUN and TURN until ctx ends. It serves the socket udp, which may be nil, and the
// connections that are given to ServeTCP. relayIP is the IPv4 address of all allocations. Browsers
// also try to send to that address directly.
func (s *Server) Run(ctx context.Context, udp net.PacketConn, relayIP net.IP) error {
	listener := peertls.NewPipe()
	relayAllocator := allocator{s, relayIP}
	// All relayed addresses have relayIP, so a browser may send to no other IP address.
	isPermittedPeer := func(_ net.Addr, peer net.IP) bool { return peer.Equal(relayIP) }
	config := turn.ServerConfig{
		Realm: realm, AuthHandler: s.authenticate, LoggerFactory: silentLogger(), InboundMTU: maxFrame,
		StrictAddressFamily: true, // so that an IPv6-only browser can reach an IPv4-only one
		ListenerConfigs:     []turn.ListenerConfig{{Listener: listener, RelayAddressGenerator: relayAllocator, PermissionHandler: isPermittedPeer}},
		// A TCP connection has no deadline while it has an allocation, and ends with that
		// allocation.
		EventHandler: turn.EventHandler{
			OnAllocationCreated: func(from, _ net.Addr, _, _, _ string, _ net.Addr, _ int) { s.setStreamDeadline(from, time.Time{}) },
			OnAllocationDeleted: func(from, _ net.Addr, _, _, _ string) { s.setStreamDeadline(from, time.Now()) },
			OnChannelCreated:    func(_, _ net.Addr, _, user, _ string, relayed, _ net.Addr, _ uint16) { s.countChannel(user, relayed) },
		},
	}

	udpPort := 0
	if udp != nil {
		config.PacketConnConfigs = []turn.PacketConnConfig{{PacketConn: udp, RelayAddressGenerator: relayAllocator, PermissionHandler: isPermittedPeer}}
		udpPort = udp.LocalAddr().(*net.UDPAddr).Port
	}
	server, err := turn.NewServer(config)
	if err != nil {
		return err
	}

	s.mu.Lock()
	s.listener = listener
	s.udpPort = udpPort
	s.rooms = map[string]*room{}
	s.streams = map[string]*stream{}
	s.mu.Unlock()

	<-ctx.Done()
	s.mu.Lock()
	s.listener = nil
	for _, r := range s.rooms {
		s.removeRoom(r)
	}
	s.mu.Unlock()
	return server.Close()
}

// silentLogger returns a logger that discards the TURN library's log, because any stranger could
// add lines to that log.
func silentLogger() logging.LoggerFactory {
	return &logging.DefaultLoggerFactory{DefaultLogLevel: logging.LogLevelDisabled}
}

// Hold opens, renews or releases a room for owner, which is a technician's node.
func (s *Server) Hold(owner identity.NodeID, request *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error) {
	for _, text := range []string{request.GetRoom(), request.GetGuestPassword(), request.GetTechnicianPassword()} {
		if text == "" || len(text) > maxCredential {
			return nil, fault.New(fault.Invalid, "a room needs a name and two passwords of at most %d bytes", maxCredential)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.rooms[request.GetRoom()]
	switch {
	case s.listener == nil:
		return nil, fault.New(fault.Unavailable, "the TURN server of the ingress does not run").Try("warren status there")
	case r != nil && r.owner != owner:
		return nil, fault.New(fault.Denied, "that room is another technician's")
	case r != nil:
		r.expiry.Reset(holdTime)
	case s.countRooms(owner) >= maxRoomsPerOwner:
		return nil, fault.New(fault.Unavailable, "the ingress holds %d rooms of yours, which is its limit", maxRoomsPerOwner).Try("again in two minutes")
	default:
		r = s.addRoom(owner, request)
	}

	if request.GetRelease() {
		s.removeRoom(r)
	}
	return &browserv1.HoldRoomResponse{UdpPort: uint32(s.udpPort)}, nil
}

// HasRooms reports whether any room is held.
func (s *Server) HasRooms() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.rooms) > 0
}

// countRooms returns how many rooms owner holds. s.mu must be held.
func (s *Server) countRooms(owner identity.NodeID) (count int) {
	for _, r := range s.rooms {
		if r.owner == owner {
			count++
		}
	}
	return count
}

// addRoom opens a room that expires after holdTime. s.mu must be held.
func (s *Server) addRoom(owner identity.NodeID, request *browserv1.HoldRoomRequest) *room {
	r := &room{
		name: request.GetRoom(), owner: owner,
		passwords: map[string]string{Guest: request.GetGuestPassword(), Technician: request.GetTechnicianPassword()},
	}
	r.expiry = time.AfterFunc(holdTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.removeRoom(r)
	})
	s.rooms[r.name] = r
	return r
}

// removeRoom forgets r and closes its allocations. s.mu must be held.
func (s *Server) removeRoom(r *room) {
	if s.rooms[r.name] == r {
		delete(s.rooms, r.name)
	}
	r.expiry.Stop()
	r.closeAllocations()
}

// authenticate is the TURN library's AuthHandler. It returns the key for a name that Username made.
func (s *Server) authenticate(request *turn.RequestAttributes) (user string, key []byte, ok bool) {
	side, name, _ := strings.Cut(request.Username, ":")
	s.mu.Lock()
	defer s.mu.Unlock()

	r := s.rooms[name]
	if r == nil || r.passwords[side] == "" {
		return "", nil, false
	}
	return request.Username, turn.GenerateAuthKey(request.Username, realm, r.passwords[side]), true
}

func (s *Server) countChannel(user string, relayed net.Addr) {
	_, name, _ := strings.Cut(user, ":")
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.rooms[name]; r != nil {
		r.countChannel(relayed)
	}
}

// allocator implements turn.RelayAddressGenerator without sockets.
type allocator struct {
	server *Server
	ip     net.IP
}

func (allocator) Validate() error { return nil }

func (a allocator) AllocatePacketConn(config turn.AllocateListenerConfig) (net.PacketConn, net.Addr, error) {
	side, name, _ := strings.Cut(config.UserID, ":")
	a.server.mu.Lock()
	defer a.server.mu.Unlock()
	r := a.server.rooms[name]
	// Only a room that is still held gets allocations, and only for UDP over IPv4.
	if r == nil || config.Network != "udp4" {
		return nil, nil, errors.ErrUnsupported
	}
	conn := r.newAllocation(side, a.ip)
	return conn, conn.address, nil
}

func (allocator) AllocateListener(turn.AllocateListenerConfig) (net.Listener, net.Addr, error) {
	return nil, nil, errors.ErrUnsupported
}

func (allocator) AllocateConn(turn.AllocateConnConfig) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}
