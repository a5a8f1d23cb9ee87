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
	// RepositoryPath is the URL path at which a store serves restic's REST protocol. The token in
	// TokenHeader selects the repository.
	RepositoryPath = "/backups/repository/"
	TokenHeader    = "Warren-Token"
	// CopiesPath, followed by a store's name, is the URL path at which the store receives and
	// serves the backups of controllers. An upload carries its SHA-256 in SumHeader.
	CopiesPath = "/backups/controllers/"
	SumHeader  = "Warren-Sha256"
	// RelayPath, followed by a NodeID, is the URL path at which a controller forwards calls to that
	// member's stores.
	RelayPath = "/backups/relay/"
	// TokenIdleTimeout is how long a store keeps a token that is not used.
	TokenIdleTimeout = 2 * time.Minute

	dialTimeout = 15 * time.Second
	// heartbeatInterval is how often a machine uses its token to keep it alive.
	heartbeatInterval = 15 * time.Second
)

func (m *Member) openTransports() {
	// Calls use no keep-alives: they are rare, and an idle connection would not show that the other
	// machine has restarted.
	m.callTransport = peertls.Transport(nil)
	m.callTransport.DialContext = m.dialMember
	m.callTransport.DisableKeepAlives = true

	// Each upload has a connection of its own, and waits until the store has room for it.
	m.bulkTransport = &http.Transport{
		DialContext: m.dialMember, DisableCompression: true, MaxIdleConnsPerHost: 8, IdleConnTimeout: 30 * time.Second,
		ExpectContinueTimeout: 5 * time.Minute, WriteBufferSize: 64 << 10, ReadBufferSize: 64 << 10,
	}
}

// dialMember connects to a member's peer port. The host part of address is the member's NodeID.
func (m *Member) dialMember(ctx context.Context, _, address string) (net.Conn, error) {
	idText, _, _ := strings.Cut(address, ":")
	id, _ := identity.ParseNodeID(idText) // an invalid ID leaves zero, which matches no member

	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if id == m.Host.Machine.ID {
		return m.selfPipe.Dial(dialCtx)
	}

	machine, known := m.Trust().Device(id)
	for known && !machine.Revoked {
		// Keep trying, since the tunnel may still be coming up for a plan that both machines have
		// just received.
		if conn, err := m.Host.Peers.Dial(dialCtx, machine); err == nil {
			return conn, nil
		}
		if !retry.Pause(dialCtx, time.Second/4) {
			break
		}
	}
	return nil, fault.New(fault.Unavailable, "%s does not answer", m.Host.Devices.NameOf(id)).Try("again when it is online").
		Says(fault.MachineSilent, m.Host.Devices.NameOf(id))
}

// serveSelf answers this machine's calls to itself until ctx ends, so that a machine can be backed
// up to a store of its own. The handlers see this machine as the calling peer.
func (m *Member) serveSelf(ctx context.Context) {
	// The routes are built only when the first request arrives.
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.PeerHandler().ServeHTTP(w, r) })
	withOwnIdentity := func(ctx context.Context, _ net.Conn) context.Context {
		return peertls.WithPeer(ctx, peertls.Peer{ID: m.Host.Machine.ID})
	}
	// Serve returns only when ctx ends.
	_ = peertls.Serve(ctx, peertls.Server(handler, withOwnIdentity), m.selfPipe)
}

// Do sends a request to the member whose NodeID is the URL's host. That member may be this machine.
func (m *Member) Do(r *http.Request) (*http.Response, error) { return m.callTransport.RoundTrip(r) }

// URL returns the base URL of requests to a member.
func URL(id identity.NodeID) string { return "http://" + id.String() }

// AgentClient returns a client of a member's AgentService.
func (m *Member) AgentClient(id identity.NodeID) snapshotv1connect.AgentServiceClient {
	return snapshotv1connect.NewAgentServiceClient(rpc.Client(m, URL(id), client.Options()...))
}

// StoreClient returns a client of a member's StoreService.
func (m *Member) StoreClient(id identity.NodeID) snapshotv1connect.StoreServiceClient {
	return snapshotv1connect.NewStoreServiceClient(rpc.Client(m, URL(id), client.Options()...))
}

// WithRepository calls work with the repository to which a store has granted access. The function
// work has to set the repository's Program before it runs restic. While work runs, WithRepository
// keeps the access token alive. It cancels work if the store stops answering, because restic itself
// would be slow to notice.
func (m *Member) WithRepository(ctx context.Context, store identity.NodeID, access *snapshotv1.Access, work func(context.Context, restic.Repository) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var heartbeats sync.WaitGroup
	defer func() {
		cancel(nil)
		heartbeats.Wait()
	}()
	heartbeats.Go(func() { m.keepTokenAlive(ctx, store, access.GetToken(), cancel) })

	proxy := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { routeToStore(r.Out, store, access.GetToken()) },
		Transport:    m.bulkTransport,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		ErrorLog:     slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // restic retries failed requests
	}

	err := work(ctx, restic.Repository{Password: access.GetPassword(), Cache: m.StatePath("cache"), Handler: proxy})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// routeToStore rewrites a request of restic's REST protocol so that it goes to a store, with the
// store's token in place of restic's loopback password.
func routeToStore(r *http.Request, store identity.NodeID, token string) {
	r.URL.Scheme = "http"
	r.URL.Host = store.String()
	r.URL.Path = RepositoryPath + strings.TrimPrefix(r.URL.Path, "/")
	r.URL.RawPath = ""

	r.Header.Del("Authorization")
	r.Header.Set(TokenHeader, token)
	if r.ContentLength > 1<<20 { // a large body is sent only when the store has an upload slot for it
		r.Header.Set("Expect", "100-continue")
	}
}

// keepTokenAlive sends heartbeats until ctx ends. It calls giveUp once no heartbeat has succeeded
// for half of TokenIdleTimeout.
func (m *Member) keepTokenAlive(ctx context.Context, store identity.NodeID, token string, giveUp context.CancelCauseFunc) {
	lastAnswer := time.Now()
	for retry.Pause(ctx, heartbeatInterval) {
		err := m.sendHeartbeat(ctx, store, token)
		if err == nil {
			lastAnswer = time.Now()
		} else if time.Since(lastAnswer) > TokenIdleTimeout/2 {
			giveUp(fault.New(fault.Unavailable, "the store on %s has stopped answering", m.Host.Devices.NameOf(store)).Try("again when it is online").
				Says(fault.MachineSilent, m.Host.Devices.NameOf(store)))
		}
	}
}

// sendHeartbeat asks for the list of the repository's locks. A store answers that request without
// touching its disk or bucket.
func (m *Member) sendHeartbeat(ctx context.Context, store identity.NodeID, token string) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatInterval)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "/locks/", nil)
	if err != nil {
		return err
	}
	routeToStore(req, store, token)

	res, err := m.Do(req)
	if err != nil {
		return err
	}
	return errors.Join(res.Body.Close(), restic.Refusal(res.Header))
}
