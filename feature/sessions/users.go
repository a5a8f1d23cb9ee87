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
	// maxUsers limits a list of users, and maxUsersInHint limits how many of them an error's hint
	// names.
	maxUsers, maxUsersInHint = 50, 10
	// maxUserName limits the length of a user name, in bytes.
	maxUserName = 256
)

// peerUsers tells technicians which OS users they may work as on this machine. That reveals no more
// than they could find out by trying.
type peerUsers struct {
	Plan func() session.Plan
	// Names and Find are account.Names and account.Identify, except in tests.
	Names func() []string
	Find  func(session.Request) (account.Account, error)
}

// newPeerUsers returns a peerUsers that looks up this machine's real accounts.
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

// listFor returns the OS users that the technician at node may use for the requested verb.
func (s peerUsers) listFor(ctx context.Context, node identity.NodeID, req *warrenv1.ListUsersRequest) (*warrenv1.ListUsersResponse, error) {
	plan := s.Plan()
	response := &warrenv1.ListUsersResponse{}
	i := slices.IndexFunc(plan.Technicians, func(t session.Technician) bool { return t.Node == node })
	// For a verb that takes no user, a grant allows any user, so the list would reveal all
	// accounts.
	if i < 0 || !policy.Verb(req.GetVerb()).TakesUser() {
		return response, nil
	}

	key := plan.Technicians[i].Key
	var namedInGrants []string
	for _, g := range plan.Grants {
		if g.Technician.Equal(key) {
			namedInGrants = append(namedInGrants, g.Users...)
		}
	}

	// List each candidate that the policy allows and that has an account here.
	var found []account.Account
	local := s.Names()
	directoryFailed := false
	for _, name := range candidateUsers(req.GetPreferred(), slices.Concat(local, namedInGrants)) {
		if directoryFailed && name != session.Root && !slices.Contains(local, name) {
			// Skip further names that need the directory service: the caller would not wait for a
			// second timeout.
			continue
		}
		if _, err := plan.Authorise(key, "", req.GetVerb(), name); err != nil {
			continue
		}
		if len(found) >= maxUsers && name != session.Root {
			response.More = true
			continue
		}

		a, err := s.Find(session.Request{Verb: req.GetVerb(), OSUser: name})
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if refusal, ok := errors.AsType[*session.Refusal](err); ok && refusal.Cause == session.CauseDirectory {
			directoryFailed = true
		}
		// On Windows an account has several names. List it only once.
		if err == nil && !slices.ContainsFunc(found, func(b account.Account) bool { return a.SID != "" && a.SID == b.SID }) {
			found = append(found, a)
			response.Users = append(response.Users, name)
		}
	}
	return response, nil
}

// candidateUsers returns the valid names without duplicates. The preferred name comes first. Root
// comes last, unless it is the preferred name.
func candidateUsers(preferred string, names []string) []string {
	// The wildcard session.Any is no user. Marking it as seen removes it from the result.
	seen := map[string]bool{session.Any: true}
	names = slices.DeleteFunc(names, func(name string) bool { return name == session.Root })
	return slices.DeleteFunc(slices.Concat([]string{preferred}, names, []string{session.Root}), func(name string) bool {
		isDuplicate := seen[name]
		seen[name] = true
		return isDuplicate || !isUserName(name)
	})
}

func isUserName(name string) bool {
	return name != "" && len(name) <= maxUserName && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) })
}

type userService struct{ sessions *Sessions }

// List implements UserService.
func (s userService) List(ctx context.Context, req *warrenv1.ListUsersRequest) (*warrenv1.ListUsersResponse, error) {
	return s.sessions.listUsers(ctx, req.GetDevice(), req.GetVerb())
}

func (ss *Sessions) listUsers(ctx context.Context, device, verb string) (*warrenv1.ListUsersResponse, error) {
	d, err := ss.devices.Live(device)
	if err != nil {
		return nil, err
	}
	return ss.usersOn(ctx, d, verb)
}

// DefaultUser returns the OS user for a console session that names none, which is the user with the
// caller's own name. If the device admits only other users, the error names them.
func (ss *Sessions) DefaultUser(ctx context.Context, device, verb string) (string, error) {
	ownName := callerUserName(ctx)
	list, err := ss.listUsers(ctx, device, verb)
	switch users := list.GetUsers(); {
	case err != nil && fault.KindOf(err) == fault.Unavailable:
		return "", err
	// The device lists the caller's own name first, if it admits that user.
	case len(users) > 0 && users[0] != ownName:
		return "", fault.New(fault.Denied, "there is no user with your own name that you can work as on this device").
			Try("%s", formatUsersHint(list)).Because("refused").Says(fault.ChooseUser)
	case ownName == "":
		return "", fault.New(fault.Invalid, "cannot find your user name").Try("the name of a user on the device").Says(fault.ChooseUser)
	}
	return ownName, nil // if the device refuses this user, it will say why
}

// callerUserName returns the local caller's login name for use on devices, or "" if it is unknown.
func callerUserName(ctx context.Context) string {
	uid := caller.UID(ctx)
	if uid == 0 { // on Windows, every elevated administrator has uid 0
		return session.Root
	}
	u, err := platform.LookupUID(uid)
	if err != nil {
		return ""
	}
	return platform.LoginName(u)
}

// usersOn asks d for the OS users that the technician in ctx may use there for verb.
func (ss *Sessions) usersOn(ctx context.Context, d trust.Device, verb string) (*warrenv1.ListUsersResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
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

	req := &warrenv1.ListUsersRequest{Verb: verb, Preferred: callerUserName(ctx)}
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

// withUsersHint adds a hint to a device's refusal of an OS user. The hint names the users that the
// device would admit. Other errors are returned unchanged.
func (ss *Sessions) withUsersHint(ctx context.Context, refusal error, to destination, verb, refusedUser string) error {
	f := fault.Of(refusal)
	aboutUser := []fault.Code{fault.NoGrantUser, fault.NoUser, fault.NoLogin, fault.NotLoggedIn}
	if to.host != nil || !slices.Contains(aboutUser, f.Said.Code) {
		return refusal
	}

	list, err := ss.usersOn(ctx, to.device, verb)
	if err != nil {
		return refusal
	}
	if list.Users = slices.DeleteFunc(list.Users, func(name string) bool { return name == refusedUser }); len(list.Users) == 0 {
		return refusal
	}

	hint := formatUsersHint(list)
	// Keep the alternative that the original hint offers.
	if _, rest, found := strings.Cut(f.Hint, ", or "); found {
		hint += ", or " + rest
	}
	return f.Try("%s", hint)
}

// formatUsersHint returns a hint that asks the caller to choose one of the listed users.
func formatUsersHint(list *warrenv1.ListUsersResponse) string {
	users := list.GetUsers()
	if len(users) > maxUsersInHint { // keep the last name, which may be root
		users = slices.Concat(users[:maxUsersInHint-1], users[len(users)-1:])
	}
	names := strings.Join(users, ", ")
	if len(users) < len(list.GetUsers()) {
		names += " and others"
	}
	return "--user NAME, where you can choose " + names
}
