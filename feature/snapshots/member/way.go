package member

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/feature/snapshots/restic"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
)

const (
	// RepositoryPath is where a store speaks restic's REST protocol, for the token in TokenHeader.
	RepositoryPath, TokenHeader = "/backups/repository/", "Warren-Token"
	// CopiesPath, followed by a store's name, is where it keeps the backups of controllers. They
	// are sent with their SHA-256 in SumHeader.
	CopiesPath, SumHeader = "/backups/controllers/", "Warren-Sha256"
	// RelayPath, followed by a NodeID, is where a controller passes calls on to that store.
	RelayPath = "/backups/relay/"
	// Idle is how long a store keeps a token that is not used.
	Idle = 2 * time.Minute

	dialTime  = 15 * time.Second
	heartbeat = 15 * time.Second
)

func (m *Member) openWays() {
	// Calls are rare, and a connection that was kept would not show that its machine has restarted.
	m.calls = peertls.Transport(nil)
	m.calls.DialContext, m.calls.DisableKeepAlives = m.dial, true
	// Each upload has a connection of its own, and waits until the store has room for it.
	m.bulk = &http.Transport{
		DialContext: m.dial, DisableCompression: true, MaxIdleConnsPerHost: 8, IdleConnTimeout: 30 * time.Second,
		ExpectContinueTimeout: 5 * time.Minute, WriteBufferSize: 64 << 10, ReadBufferSize: 64 << 10,
	}
}

// dial connects to the peer port of the member whose NodeID is the host of address.
func (m *Member) dial(ctx context.Context, _, address string) (net.Conn, error) {
	text, _, _ := strings.Cut(address, ":")
	id, _ := identity.ParseNodeID(text) // no member has the zero ID
	limited, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	if id == m.Host.Machine.ID {
		return m.inside.Dial(limited)
	}
	d, known := m.Trust().Device(id)
	for known && !d.Revoked {
		// The tunnel may be coming up just now, for a plan that both machines have only just got.
		if conn, err := m.Host.Peers.Dial(limited, d); err == nil {
			return conn, nil
		}
		if !retry.Pause(limited, time.Second/4) {
			break
		}
	}
	return nil, fault.New(fault.Unavailable, "%s does not answer", m.Host.Devices.NameOf(id)).Try("again when it is online")
}

func (m *Member) serveSelf(ctx context.Context) {
	lazily := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.Routes().ServeHTTP(w, r) })
	_ = peertls.Serve(ctx, peertls.Server(lazily, func(ctx context.Context, _ net.Conn) context.Context { // it ends only with ctx
		return peertls.WithPeer(ctx, peertls.Peer{ID: m.Host.Machine.ID})
	}), m.inside)
}

// Do sends a request to the member whose NodeID is its host. This machine may be that member.
func (m *Member) Do(r *http.Request) (*http.Response, error) { return m.calls.RoundTrip(r) }

// URL is the base of requests to a member.
func URL(id identity.NodeID) string { return "http://" + id.String() }

// Agent is a client of a member.
func (m *Member) Agent(id identity.NodeID) snapshotv1connect.AgentServiceClient {
	return snapshotv1connect.NewAgentServiceClient(rpc.Client(m, URL(id), client.Options()...))
}

// Store is a client of a member's stores.
func (m *Member) Store(id identity.NodeID) snapshotv1connect.StoreServiceClient {
	return snapshotv1connect.NewStoreServiceClient(rpc.Client(m, URL(id), client.Options()...))
}

// Use calls work with the repository that a store has opened, without its Program. It keeps the token
// alive meanwhile, and ends the work where the store has stopped answering, which restic notices late.
func (m *Member) Use(ctx context.Context, store identity.NodeID, access *snapshotv1.Access, work func(context.Context, restic.Repository) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var beating sync.WaitGroup
	defer func() {
		cancel(nil)
		beating.Wait()
	}()
	direct := func(r *http.Request) {
		r.URL.Scheme = "http"
		r.URL.Host = store.String()
		r.URL.Path = RepositoryPath + strings.TrimPrefix(r.URL.Path, "/")
		r.URL.RawPath = ""
		r.Header.Del("Authorization")
		r.Header.Set(TokenHeader, access.GetToken())
		if r.ContentLength > 1<<20 {
			r.Header.Set("Expect", "100-continue")
		}
	}
	beating.Go(func() {
		for answered := time.Now(); retry.Pause(ctx, heartbeat); {
			if m.beat(ctx, direct) == nil {
				answered = time.Now()
			} else if time.Since(answered) > Idle/2 {
				cancel(fault.New(fault.Unavailable, "the store on %s has stopped answering", m.Host.Devices.NameOf(store)).Try("again when it is online"))
			}
		}
	})
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { direct(r.Out) }, Transport: m.bulk,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		ErrorLog:     slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // restic tries again
	}
	err := work(ctx, restic.Repository{Password: access.GetPassword(), Cache: m.Path("cache"), Handler: proxy})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (m *Member) beat(ctx context.Context, direct func(*http.Request)) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeat)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/locks/", nil)
	if err != nil {
		return err
	}
	direct(r)
	res, err := m.Do(r)
	if err != nil {
		return err
	}
	return errors.Join(res.Body.Close(), restic.Refusal(res.Header))
}
