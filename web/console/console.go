package console

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"warren/internal/throttle"
	"warren/node/api"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/platform"
	"warren/node/problem"
)

const (
	// Rate limits, in requests per second and as a burst. All requests with a valid bearer token
	// share the first pair. The second pair applies to each local user's requests without a token.
	// Requests for pages and scripts are not limited.
	authenticatedRate, authenticatedBurst = 100, 300
	anonymousRate, anonymousBurst         = 10, 40
)

// Config configures a Server.
type Config struct {
	// Address is "HOST:PORT", as given to `warren up --console`. Only the port is used, because the
	// host is always this machine. The default is platform.DefaultConsole.
	Address string
	// Key is the 32-byte key that signs and verifies bearer tokens.
	Key []byte
	// Local is the node's API for the users of this machine, which the pages call.
	Local *api.Local
	// Pages holds the built web pages. If it has no index.html, the binary was built without them.
	Pages fs.FS
	// Manual serves the paths below /docs/.
	Manual http.Handler
	Log    *slog.Logger
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Server is the HTTP server of one node's web console, for a browser on the same machine. A user
// opens a URL with a one-time token, which the page exchanges for a bearer token. A second, reduced
// Server serves browsers elsewhere, which sign in with a passkey: see Outside. Nothing is served
// until Listen is called.
type Server struct {
	cfg                Config
	port               int
	keys               *keyring
	passkeySignIns     host.SignIns    // checks passkey sign-ins; nil in the local console
	hosts              []string        // the accepted values of the Host header
	pages              map[string]page // by URL path
	importMapHash      string          // the import map's entry in the Content-Security-Policy
	procedures         func() []string // the URL paths of api; listed lazily, as that parses every schema
	api                http.Handler
	setupProcedures    map[string]bool // the procedures of setupAPI
	setupAPI           http.Handler    // replaces api while this machine is in no mesh
	authenticatedLimit *rate.Limiter
	anonymousLimits    throttle.Limiter[int]       // by local user, so that none can use up another's allowance
	sessions           func() (host.Opener, error) // returns the opener of sessions on devices
	downloads          sync.Map                    // *pendingDownload, by URL path

	// The numbers of open WebSockets, by kind.
	terminals atomic.Int32
	desktops  atomic.Int32
	panels    atomic.Int32 // file browsers

	handlers sync.WaitGroup // WebSocket handlers, which http.Server does not wait for

	mu        sync.Mutex
	listeners []net.Listener
	listenErr error         // why the last Listen failed
	listening chan struct{} // closed when there are listeners
}

// New checks cfg and lists the pages.
func New(cfg Config) (*Server, error) {
	if cfg.Address == "" {
		cfg.Address = platform.DefaultConsole
	}
	_, port, err := net.SplitHostPort(cfg.Address)
	if err != nil {
		return nil, fault.New(fault.Invalid, "--console: %w", err)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, fault.New(fault.Invalid, "--console: %w", err)
	}

	if cfg.Now == nil {
		cfg.Now = time.Now
	}

	s := &Server{
		cfg: cfg, port: int(n), keys: newKeyring(cfg.Key, cfg.Now), listening: make(chan struct{}),
		hosts:              []string{"localhost:" + port, "127.0.0.1:" + port, "[::1]:" + port},
		authenticatedLimit: rate.NewLimiter(authenticatedRate, authenticatedBurst),
		anonymousLimits:    throttle.Limiter[int]{Interval: time.Second / anonymousRate, Burst: anonymousBurst},
		procedures:         sync.OnceValue(cfg.Local.Procedures), setupProcedures: map[string]bool{}, api: cfg.Local.Services(), sessions: cfg.Local.Sessions,
	}

	if s.pages, err = listPages(cfg.Pages); err != nil {
		return nil, err
	}
	if s.importMapHash, err = importMapHashSource(cfg.Pages); err != nil {
		return nil, err
	}

	// Until this machine is in a mesh, the console offers only the API that creates one.
	setupProcedures, setupAPI := cfg.Local.Beginning()
	s.setupAPI = setupAPI
	for _, p := range setupProcedures {
		s.setupProcedures[p] = true
	}
	return s, nil
}

// Listen binds the port on both loopback addresses, or on neither. It returns a fault.Conflict if
// the port is in use. After it has succeeded, further calls do nothing.
func (s *Server) Listen(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listeners != nil {
		return nil
	}

	listeners, err := listenLoopback(ctx, s.port)
	s.listenErr = err
	if err != nil {
		return err
	}

	s.listeners = listeners
	close(s.listening)
	return nil
}

func listenLoopback(ctx context.Context, port int) ([]net.Listener, error) {
	var lc net.ListenConfig
	var listeners []net.Listener
	for _, host := range []string{"127.0.0.1", "::1"} {
		l, err := lc.Listen(ctx, "tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		if err == nil {
			listeners = append(listeners, l)
			continue
		}
		if host == "::1" && !platform.AddrInUse(err) && !errors.Is(err, fs.ErrPermission) {
			continue // this machine has no IPv6
		}

		for _, l := range listeners {
			_ = l.Close()
		}
		if platform.AddrInUse(err) {
			// Try adds a hint for the user, and Because a reason for programs.
			return nil, fault.New(fault.Conflict, "the console's port %d is in use by another program", port).
				Try("--console localhost:PORT with another PORT").Because("port")
		}
		return nil, fault.New(fault.Invalid, "--console: %w", err)
	}
	return listeners, nil
}

// Run waits until Listen has succeeded, and then serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	select {
	case <-s.listening:
	case <-ctx.Done():
		return nil
	}

	g, ctx := errgroup.WithContext(ctx)
	limiter := &connLimiter{isKnownUser: s.cfg.Local.Knows, strangersByUser: map[int]int{}}
	for _, l := range s.listeners {
		server := &http.Server{
			Handler: s, ConnContext: withOwner, BaseContext: func(net.Listener) context.Context { return ctx },
			ReadHeaderTimeout: headerTimeout, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10,
			ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		}
		g.Go(func() error { return peertls.Serve(ctx, server, &limitedListener{l, limiter}) })
	}

	err := g.Wait()
	s.handlers.Wait()
	return err
}

// Enter returns a URL with a one-time token that signs the local user uid in. It implements
// api.Console.
func (s *Server) Enter(uid int) (url string, expires time.Time, err error) {
	s.mu.Lock()
	isListening := s.listeners != nil
	listenErr := s.listenErr
	s.mu.Unlock()

	switch {
	case listenErr != nil:
		return "", expires, listenErr
	case !isListening:
		return "", expires, fault.New(fault.Unavailable, "this node serves no console: no technician joined from here").Try("warren up --console localhost:%d", s.port)
	}

	token, expires, err := s.keys.issueTicket(uid)
	if err != nil {
		return "", expires, err
	}
	return fmt.Sprintf("http://localhost:%d/#t=%s", s.port, token), expires, nil
}

// Problems reports a failure of Listen, as a warning about this machine. It implements api.Console.
func (s *Server) Problems() []problem.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listenErr == nil {
		return nil
	}
	return []problem.Problem{{
		Code: problem.NoConsole, Severity: problem.Warning, Target: problem.Here,
		Summary: s.listenErr.Error() + ", so this node serves no console", Hint: "warren up --console localhost:PORT with another PORT",
	}}
}
