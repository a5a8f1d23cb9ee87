package sessions

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"unicode"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/platform"
	"warren/session"
	"warren/session/account"
)

const (
	// maxUsers bounds a list of users, and namedUsers how many of them an error names.
	maxUsers, namedUsers = 50, 10
	// maxUserName is in bytes.
	maxUserName = 256
)

// peerUsers tells technicians as whom they can work on this machine. That is no more
// than they would find out by trying.
type peerUsers struct {
	Plan func() session.Plan
	// Names and Find are account.Names and account.Identify.
	Names func() []string
	Find  func(session.Request) (account.Account, error)
}

// newPeerUsers answers by this machine's accounts.
func newPeerUsers(plan func() session.Plan) peerUsers {
	return peerUsers{Plan: plan, Names: account.Names, Find: account.Identify}
}

// List implements PeerUserService.
func (s peerUsers) List(ctx context.Context, req *warrenv1.ListUsersRequest) (*warrenv1.ListUsersResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	return s.listFor(ctx, p.ID, req)
}

func (s peerUsers) listFor(ctx context.Context, node identity.NodeID, req *warrenv1.ListUsersRequest) (*warrenv1.ListUsersResponse, error) {
	plan := s.Plan()
	out := &warrenv1.ListUsersResponse{}
	i := slices.IndexFunc(plan.Technicians, func(t session.Technician) bool { return t.Node == node })
	// Grants for other verbs allow any user, so they would reveal all accounts.
	if i < 0 || !policy.Verb(req.GetVerb()).TakesUser() {
		return out, nil
	}
	key := plan.Technicians[i].Key
	var named []string
	for _, g := range plan.Grants {
		if g.Technician.Equal(key) {
			named = append(named, g.Users...)
		}
	}
	var found []account.Account
	local := s.Names()
	directoryHangs := false
	for _, name := range candidates(req.GetPreferred(), slices.Concat(local, named)) {
		if directoryHangs && name != session.Root && !slices.Contains(local, name) {
			continue // the caller would not wait a second time
		}
		if _, err := plan.Authorise(key, "", req.GetVerb(), name); err != nil {
			continue
		}
		if len(found) >= maxUsers && name != session.Root {
			out.More = true
			continue
		}
		a, err := s.Find(session.Request{Verb: req.GetVerb(), OSUser: name})
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if refusal, ok := errors.AsType[*session.Refusal](err); ok && refusal.Cause == session.CauseDirectory {
			directoryHangs = true
		}
		// On Windows an account has several names.
		if err == nil && !slices.ContainsFunc(found, func(b account.Account) bool { return a.SID != "" && a.SID == b.SID }) {
			found = append(found, a)
			out.Users = append(out.Users, name)
		}
	}
	return out, nil
}

// candidates are the names to try, each once: the preferred one first, and root last.
func candidates(preferred string, names []string) []string {
	seen := map[string]bool{session.Any: true}
	names = slices.DeleteFunc(names, func(name string) bool { return name == session.Root })
	return slices.DeleteFunc(slices.Concat([]string{preferred}, names, []string{session.Root}), func(name string) bool {
		again := seen[name]
		seen[name] = true
		return again || !isUserName(name)
	})
}

func isUserName(name string) bool {
	return name != "" && len(name) <= maxUserName && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) })
}

type userService struct{ sessions *Sessions }

// List implements UserService.
func (s userService) List(ctx context.Context, req *warrenv1.ListUsersRequest) (*warrenv1.ListUsersResponse, error) {
	return s.sessions.users(ctx, req.GetDevice(), req.GetVerb())
}

func (ss *Sessions) users(ctx context.Context, device, verb string) (*warrenv1.ListUsersResponse, error) {
	d, err := ss.devices.Live(device)
	if err != nil {
		return nil, err
	}
	return ss.usersOn(ctx, d, verb)
}

// DefaultUser is the user for a console session that names none: the one with the
// caller's own name. If the device would let in only others, the error names them.
func (ss *Sessions) DefaultUser(ctx context.Context, device, verb string) (string, error) {
	own := ownName(ctx)
	list, err := ss.users(ctx, device, verb)
	switch users := list.GetUsers(); {
	case err != nil && fault.KindOf(err) == fault.Unavailable:
		return "", err
	case len(users) > 0 && users[0] != own:
		return "", fault.New(fault.Denied, "there is no user with your own name that you can work as on this device").
			Try("%s", chooseUser(list)).Because("refused").Says(fault.ChooseUser)
	case own == "":
		return "", fault.New(fault.Invalid, "cannot find your user name").Try("the name of a user on the device").Says(fault.ChooseUser)
	}
	return own, nil // if that is refused, the device says why
}

// ownName is what the local caller is called on devices; empty where that is unknown.
func ownName(ctx context.Context) string {
	uid := caller.UID(ctx)
	if uid == 0 { // on Windows any elevated administrator
		return session.Root
	}
	u, err := platform.LookupUID(uid)
	if err != nil {
		return ""
	}
	return platform.LoginName(u)
}

// usersOn asks d as whom the technician of ctx can do verb there.
func (ss *Sessions) usersOn(ctx context.Context, d trust.Device, verb string) (*warrenv1.ListUsersResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	if _, err := ss.caller.Who(ctx); err != nil {
		return nil, err
	}
	if !policy.Verb(verb).TakesUser() {
		return nil, fault.New(fault.Invalid, "the verb %.40q does not run as a user", verb).Try("shell or files")
	}
	if err := directory.CheckPrivate(d, verb); err != nil {
		return nil, err
	}
	req := &warrenv1.ListUsersRequest{Verb: verb, Preferred: ownName(ctx)}
	if d.ID == ss.machine.ID {
		return newPeerUsers(func() session.Plan { return ss.machine.Plan().Session }).listFor(ctx, ss.machine.ID, req)
	}
	if _, err := ss.peers.ReachOnline(ctx, d); err != nil {
		return nil, err
	}
	c, done := client.NewPeerUsers(func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, d) })
	defer done()
	list, err := c.List(ctx, req)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fault.New(fault.Unavailable, "device %q does not answer", d.Name).Try("warren ping %s", d.Name).Says(fault.DeviceSilent, d.Name)
	case err != nil:
		return nil, err
	}
	list.Users = slices.DeleteFunc(list.Users, func(name string) bool { return !isUserName(name) })
	return list, nil
}

// withUsers adds to the refusal of a user those that the device would let in.
func (ss *Sessions) withUsers(ctx context.Context, refusal error, to destination, verb, refused string) error {
	f := fault.Of(refusal)
	aboutUser := []fault.Code{fault.NoGrantUser, fault.NoUser, fault.NoLogin, fault.NotLoggedIn}
	if to.host != nil || !slices.Contains(aboutUser, f.Said.Code) {
		return refusal
	}
	list, err := ss.usersOn(ctx, to.device, verb)
	if err != nil {
		return refusal
	}
	if list.Users = slices.DeleteFunc(list.Users, func(name string) bool { return name == refused }); len(list.Users) == 0 {
		return refusal
	}
	hint := chooseUser(list)
	if _, rest, found := strings.Cut(f.Hint, ", or "); found {
		hint += ", or " + rest
	}
	return f.Try("%s", hint)
}

// chooseUser is a hint that names the users.
func chooseUser(list *warrenv1.ListUsersResponse) string {
	users := list.GetUsers()
	if len(users) > namedUsers { // root is the last
		users = slices.Concat(users[:namedUsers-1], users[len(users)-1:])
	}
	names := strings.Join(users, ", ")
	if len(users) < len(list.GetUsers()) {
		names += " and others"
	}
	return "--user NAME, where you can choose " + names
}
