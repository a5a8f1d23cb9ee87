package sessions

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/feature/sessions/forwards"
	"warren/node/caller"
	"warren/session/forward"
)

// forwardService starts, lists and ends the forwards of this node.
type forwardService struct{ sessions *Sessions }

// checkAndResolve checks that the caller is the technician, and fills in the device's name and ID
// in each forward. It returns the node's table of forwards.
func (s forwardService) checkAndResolve(ctx context.Context, list ...*warrenv1.Forward) (*forwards.Table, error) {
	if _, err := s.sessions.caller.Who(ctx); err != nil {
		return nil, err
	}
	for _, f := range list {
		var err error
		if f.Device, f.DeviceId, err = s.sessions.nameAndID(cmp.Or(f.GetDeviceId(), f.GetDevice())); err != nil {
			return nil, err
		}
	}
	return s.sessions.forwards, nil
}

// nameAndID looks up a device or adopted host, and returns its name and ID.
func (ss *Sessions) nameAndID(nameOrID string) (name, id string, err error) {
	if h, _ := ss.devices.Host(nameOrID); h != nil {
		return h.String(), h.ID(), nil
	}
	d, err := ss.devices.Live(nameOrID)
	return d.Name, d.ID.String(), err
}

// refreshForwardDetails updates the descriptions of the sessions that carry remote forwards,
// because a device may have chosen a forward's port after the session was opened.
func (ss *Sessions) refreshForwardDetails(sessions []*warrenv1.Session) []*warrenv1.Session {
	detailBySession := map[string]string{}
	for _, f := range ss.forwards.List() {
		if f.GetKind() == forwards.Remote {
			detailBySession[f.GetSession()] = forwards.Describe(f)
		}
	}

	for i, s := range sessions {
		if detail, ok := detailBySession[s.GetId()]; ok {
			sessions[i] = proto.CloneOf(s)
			sessions[i].Detail = detail
		}
	}
	return sessions
}

// Run implements ForwardService.
func (s forwardService) Run(ctx context.Context, req *warrenv1.ForwardList, events warrenv1connect.ForwardServiceRunServerStream) error {
	table, err := s.checkAndResolve(ctx, req.GetForwards()...)
	if err != nil {
		return err
	}
	return table.RunForCommand(ctx, caller.UID(ctx), req.GetForwards(), events.Send)
}

// Keep implements ForwardService.
func (s forwardService) Keep(ctx context.Context, req *warrenv1.ForwardList) (*warrenv1.ForwardList, error) {
	table, err := s.checkAndResolve(ctx, req.GetForwards()...)
	if err != nil {
		return nil, err
	}
	kept, err := table.Keep(ctx, caller.UID(ctx), req.GetForwards())
	return &warrenv1.ForwardList{Forwards: kept}, err
}

// OpenPage implements ForwardService.
func (s forwardService) OpenPage(ctx context.Context, req *warrenv1.OpenPageRequest) (*warrenv1.Forward, error) {
	f := &warrenv1.Forward{
		Device: req.GetDevice(), Kind: forwards.Local, Bind: cmp.Or(req.GetBind(), forward.Localhost),
		Host: cmp.Or(req.GetHost(), forward.Localhost), HostPort: req.GetPort(),
	}
	table, err := s.checkAndResolve(ctx, f)
	if err != nil {
		return nil, err
	}
	return table.OpenPage(ctx, caller.UID(ctx), f)
}

// List implements ForwardService.
func (s forwardService) List(context.Context, *warrenv1.ListForwardsRequest) (*warrenv1.ForwardList, error) {
	list := s.sessions.forwards.List()
	for _, f := range list {
		if name, _, err := s.sessions.nameAndID(f.GetDeviceId()); err == nil {
			f.Device = name // it may have been renamed
		}
	}
	return &warrenv1.ForwardList{Forwards: list}, nil
}

// End implements ForwardService. The caller need not be a technician, as for ending a session.
func (s forwardService) End(_ context.Context, req *warrenv1.EndForwardRequest) (*warrenv1.Forward, error) {
	return s.sessions.forwards.End(req.GetId())
}
