package simdevice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
	"warren/node/view"
)

// poolSize is how many members ask for each other's facts and presence.
const poolSize = 24

// Crowd is the simulated devices of one process. Its methods have the form that net/rpc
// serves. Tally may be called at any time, the others one after the other.
type Crowd struct {
	dir    string
	shared shared

	mu      sync.Mutex // guards the following
	members []*member
}

// New keeps the members' state folders in dir.
func New(dir string) *Crowd {
	return &Crowd{dir: dir, shared: shared{handshakes: make(chan struct{}, handshakesAtOnce)}}
}

// Joining says who joins, and how.
type Joining struct {
	// Link is an invite that needs no approval.
	Link  string
	Names []string
	// AtOnce is how many join at the same time.
	AtOnce int
	// Storm has each member fetch the whole view and start at once, as a device does.
	// Otherwise they wait for CatchUp and Start.
	Storm bool
}

// Join returns when all are admitted, or with the first failure. A member tries again only
// where `warren join` does.
func (c *Crowd) Join(j Joining, _ *struct{}) error {
	link, err := enrol.ParseLink(j.Link)
	if err != nil {
		return err
	}
	members, err := c.add(j.Names)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(context.Background())
	g.SetLimit(j.AtOnce)
	for _, m := range members {
		g.Go(func() error {
			if err := m.join(ctx, link, j.Storm); err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			if j.Storm {
				m.start(0)
			}
			return nil
		})
	}
	return g.Wait()
}

// Adopt takes in members whose state folders hold keys that are in the trust log already.
func (c *Crowd) Adopt(names []string, _ *struct{}) error {
	_, err := c.add(names)
	return err
}

// CatchUp fetches the trust log once, and moves all members to its head. They must be off. The
// link is any invite; it names the mesh and a controller.
func (c *Crowd) CatchUp(link string, _ *struct{}) error {
	parsed, err := enrol.ParseLink(link)
	if err != nil {
		return err
	}
	members := c.all()
	at := parsed.Controllers[0]
	server := client.NewController(nil, members[0].key, at.Node, []string{at.Address})
	defer server.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream, err := rpc.Open(server.Follow(ctx, &warrenv1.FollowRequest{Mesh: parsed.Mesh[:], Format: view.Format}))
	if err != nil {
		return err
	}
	for more := true; more; more = stream.Msg().GetMore() {
		if !stream.Receive() {
			return errors.Join(errors.New("the controller did not send the whole log"), stream.Err())
		}
		if err := c.shared.learn(parsed.Mesh, stream.Msg()); err != nil {
			return err
		}
	}
	log := c.shared.trust()
	for _, m := range members {
		m.set(func() { m.held.entries, m.held.head = log.Len(), log.Head() })
	}
	return nil
}

// Files is the state folder of a member of the Crowd that New makes of dir.
func Files(dir, name string) statedir.Files {
	return statedir.At(platform.Dir(filepath.Join(dir, name)))
}

func (c *Crowd) add(names []string) ([]*member, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := len(c.members)
	added := make([]*member, len(names))
	var g errgroup.Group
	g.SetLimit(16) // each waits for the disk
	for i, name := range names {
		g.Go(func() (err error) {
			added[i], err = newMember(&c.shared, Files(c.dir, name), name, first+i)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	c.members = append(c.members, added...)
	for i, m := range added {
		from := i - i%poolSize
		for _, other := range added[from:min(from+poolSize, len(added))] {
			m.pool = append(m.pool, other.id[:])
		}
	}
	return added, nil
}

func (m *member) join(ctx context.Context, link invite.Link, fetch bool) error {
	done, err := m.shared.turn(ctx)
	if err != nil {
		return err
	}
	a, err := enrol.Greet(ctx, m.files, nil, link)
	done()
	if err != nil {
		return err
	}
	defer a.Close()
	if _, err := a.Claim(ctx, m.name, map[string]string{"os": "linux"}, 0, time.Now()); err != nil || !fetch {
		return err
	}
	return m.fetch(ctx, link)
}

// fetch stands for enrol.Await, which would verify the whole log once for each member.
func (m *member) fetch(ctx context.Context, link invite.Link) error {
	done, err := m.shared.turn(ctx)
	if err != nil {
		return err
	}
	defer done()
	at := link.Controllers[rand.N(len(link.Controllers))]
	server := client.NewEnrol(nil, m.key, at.Node, []string{at.Address})
	defer server.Close()
	for held := uint64(0); ; {
		r, err := server.Await(ctx, &warrenv1.AwaitRequest{Invite: link.ID[:], Node: m.id[:], Entries: &held})
		switch {
		case fault.KindOf(err) == fault.Unavailable && retry.Pause(ctx, retry.Jitter(time.Second)):
			continue
		case err != nil:
			return err
		case r.GetState() != warrenv1.ClaimState_CLAIM_STATE_ADMITTED:
			return errors.New("the link needs approval")
		}
		m.take(r.GetView())
		if err := m.shared.learn(link.Mesh, r.GetView()); err != nil || !r.GetView().GetMore() {
			return err
		}
		held += uint64(len(r.GetView().GetEntries()))
	}
}

func (c *Crowd) all() []*member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members
}

// Start has the members that are off start at random moments within a time. It does not wait.
func (c *Crowd) Start(within time.Duration, _ *struct{}) error {
	for _, m := range c.all() {
		m.start(rand.N(within + 1))
	}
	return nil
}

// Stop switches all members off, and waits for that.
func (c *Crowd) Stop(struct{}, *struct{}) error {
	var wait sync.WaitGroup
	for _, m := range c.all() {
		wait.Go(m.stop)
	}
	wait.Wait()
	return nil
}

// Tally counts members. The keys of its maps are NodeIDs, but for Policy and Revoked.
type Tally struct {
	// Following, Attending and Waiting are by controller and by relay.
	Following, Attending, Waiting map[string]int
	// Policy is by the SHA-256 of the text, and Revoked by the node ID or key whose revocation they have heard of.
	Policy, Revoked map[string]int
	// Delivered counts the members of whom some controller has taken a reading.
	Delivered int
	// Trouble is the last error of any member.
	Trouble string
}

// Add counts the members of another Crowd too.
func (t *Tally) Add(other Tally) {
	add := func(sum *map[string]int, more map[string]int) {
		for key, n := range more {
			count(sum, key, n)
		}
	}
	add(&t.Following, other.Following)
	add(&t.Attending, other.Attending)
	add(&t.Waiting, other.Waiting)
	add(&t.Policy, other.Policy)
	add(&t.Revoked, other.Revoked)
	t.Delivered += other.Delivered
	t.Trouble = cmp.Or(t.Trouble, other.Trouble)
}

func count(in *map[string]int, key string, n int) {
	if *in == nil {
		*in = map[string]int{}
	}
	(*in)[key] += n
}

// Tally counts the members as they are now.
func (c *Crowd) Tally(_ struct{}, t *Tally) error {
	names := map[identity.NodeID]string{}
	one := func(in *map[string]int, id identity.NodeID) {
		if id.IsZero() {
			return
		}
		if names[id] == "" {
			names[id] = id.String()
		}
		count(in, names[id], 1)
	}
	policies := map[[32]byte]int{}
	for _, m := range c.all() {
		m.mu.Lock()
		one(&t.Following, m.following)
		one(&t.Waiting, m.waiting)
		for id := range m.attending {
			one(&t.Attending, id)
		}
		for target := range m.revoked {
			count(&t.Revoked, target, 1)
		}
		policies[m.held.policy]++
		if m.delivered {
			t.Delivered++
		}
		m.mu.Unlock()
	}
	for hash, n := range policies {
		count(&t.Policy, fmt.Sprintf("%x", hash), n)
	}
	if err := c.shared.trouble.Load(); err != nil {
		t.Trouble = (*err).Error()
	}
	return nil
}
