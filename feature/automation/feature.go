package automation

import (
	"context"
	"net"
	"time"

	"connectrpc.com/connect/v2"

	automationv1 "warren/api/warren/automation/v1"
	"warren/api/warren/automation/v1/automationv1connect"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/problem"
)

// feature holds the state of the HTTP API and its tokens on one node.
type feature struct {
	// localServices calls the node's own services.
	localServices *connect.Client
	machine       *host.Machine
	caller        caller.Keys
	tokens        *tokenStore
}

// Feature returns the feature that manages API tokens, and serves the HTTP API if the node has the
// option api.
func Feature(localServices *connect.Client) host.Feature {
	f := &feature{localServices: localServices}
	return host.Feature{
		Open: func(h host.Host) {
			f.machine = &h.Machine
			f.caller = h.Caller
			f.tokens = &tokenStore{path: h.Machine.Files.APITokensPath()}
		},
		Parts: f.parts,
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(automationv1connect.RegisterTokenServiceHandler).Handler(tokenService{f}, l.Options()))}
		},
	}
}

func (f *feature) parts() ([]host.Part, error) {
	part := host.Part{Name: "API", Problems: f.problems}
	address := f.machine.Options.API
	if address == "" {
		return []host.Part{part}, nil
	}
	if err := f.checkServiceAccount(); err != nil {
		return nil, fault.Of(err).Try("again without the option api; warren api --help says how to set up a service account")
	}

	// Listen here and not in Run, so that the API answers as soon as the node reports that it is
	// ready.
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, fault.New(fault.Conflict, "the API cannot listen at %s: %w", address, err).Try("another port in --api")
	}
	part.Run = func(ctx context.Context) error { return newAPIServer(f).serve(ctx, listener) }
	return []host.Part{part}, nil
}

// checkServiceAccount returns an error unless this node belongs to a service account and is not a
// controller. A token has the node's rights, and must never have those of a person or a controller.
func (f *feature) checkServiceAccount() error {
	log := f.machine.Trust()
	if t, _ := log.TechnicianOfNode(f.machine.ID); !t.ServiceAccount || log.IsController(f.machine.ID) {
		return fault.New(fault.Denied, "only the node of a service account serves the API and MCP, never a person's or a controller").
			Try("warren invite --role technician --service-account, and join with a state folder of its own")
	}
	return nil
}

// problems warns of the tokens that expire soon.
func (f *feature) problems() (problems []problem.Problem) {
	const warnBefore = 14 * 24 * time.Hour
	if f.checkServiceAccount() != nil {
		return nil
	}

	tokens, _ := f.tokens.listTokens() // every API call reports this error already
	for _, t := range tokens {
		if left := time.Until(t.Until); left <= 0 || left > warnBefore {
			continue
		}
		expiry := t.Until.UTC().Format(time.RFC3339)
		problems = append(problems, problem.Problem{
			Code: problem.TokenEnds, Severity: problem.Warning, Target: problem.Here, Args: []string{t.Name, expiry},
			Summary: "the API token " + t.Name + " ends at " + expiry,
			Hint:    "warren api tokens add, give the new token to its program, and then remove this one",
		})
	}
	return problems
}

// tokenService implements TokenService.
type tokenService struct{ *feature }

// checkCaller returns an error unless the local caller acts for this node's service account.
func (s tokenService) checkCaller(ctx context.Context) error {
	if err := s.checkServiceAccount(); err != nil {
		return err
	}
	_, err := s.caller.Who(ctx)
	return err
}

// List implements TokenService.
func (s tokenService) List(ctx context.Context, _ *automationv1.ListTokensRequest) (*automationv1.ListTokensResponse, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}

	tokens, err := s.tokens.listTokens()
	out := &automationv1.ListTokensResponse{Address: s.machine.Options.API}
	for _, t := range tokens {
		out.Tokens = append(out.Tokens, t.toProto())
	}
	return out, err
}

// Add implements TokenService.
func (s tokenService) Add(ctx context.Context, req *automationv1.AddTokenRequest) (*automationv1.Token, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}

	added, secret, err := s.tokens.addToken(req.GetName(), time.UnixMilli(req.GetUntil()), time.Now())
	out := added.toProto()
	out.Secret = secret
	return out, err
}

// Remove implements TokenService.
func (s tokenService) Remove(ctx context.Context, req *automationv1.RemoveTokenRequest) (*automationv1.Token, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}

	removed, err := s.tokens.removeToken(req.GetName(), req.GetDryRun())
	return removed.toProto(), err
}
