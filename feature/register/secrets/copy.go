package secrets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/register/store"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
)

const (
	copyFile = "secrets"
	// fetchEvery is how often an idle machine fetches all secrets while no document changes: its
	// rights may have. saveEvery is how often the file is written for a newer confirmation alone.
	fetchEvery, saveEvery = 15 * time.Minute, 5 * time.Minute
)

var (
	errNoController = errors.New("no controller answers")
	errBehind       = errors.New("the controller that answers has older secrets than this machine")
)

// secret is a verified version. It must not be changed.
type secret struct {
	sealed
	doc *document.Version
	// doubtful is as in SecretCopy.
	doubtful bool
}

// localCopy is the secrets that this machine holds.
type localCopy struct {
	register *store.Register
	loading  sync.Once
	held     atomic.Pointer[held]

	// turn is held while the copy is brought up to date, and guards the rest.
	turn    chan struct{}
	file    *continuityv1.SecretCopy
	secrets []secret
	// sequence is the controller's when all secrets were last fetched.
	sequence       uint64
	fetched, saved time.Time
}

// held is the copy after the last turn, and when a controller last confirmed it.
type held struct {
	secrets   []secret
	confirmed int64
}

func (c *localCopy) load() {
	c.turn, c.file = make(chan struct{}, 1), &continuityv1.SecretCopy{}
	c.register.LoadKept(copyFile, c.file)
	if c.take(c.file.GetVersions(), c.file.GetRestored()) != nil {
		c.file = &continuityv1.SecretCopy{}
	}
	c.held.Store(&held{c.secrets, c.file.GetConfirmed()})
}

// refresh brings the copy up to date as far as the controllers answer, and gives it. idle says
// that nobody waits for it.
func (c *localCopy) refresh(ctx context.Context, idle bool) ([]secret, *registerv1.Freshness) {
	c.loading.Do(c.load)
	wait, stale := directory.OptionalWait, errNoController
	if idle {
		wait = time.Minute
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	select {
	case c.turn <- struct{}{}:
		stale = c.update(ctx, idle)
		c.held.Store(&held{c.secrets, c.file.GetConfirmed()})
		<-c.turn
	case <-ctx.Done():
	}
	h := c.held.Load()
	freshness := &registerv1.Freshness{Confirmed: h.confirmed}
	if stale != nil {
		freshness.Stale = fault.Of(stale).Message
	}
	return h.secrets, freshness
}

func (c *localCopy) update(ctx context.Context, idle bool) error {
	h := &c.register.Host
	if len(h.Machine.View.ControllersBefore(command.BadDaysSince)) > 0 && len(c.secrets) == 0 {
		c.file.Confirmed = time.Now().UnixMilli() // there can be none yet
		return nil
	}
	if !h.Controllers.Reachable() && c.file.GetConfirmed() != 0 {
		return errNoController
	}
	read, restored := controller.Client(h.Controllers, fleetv1connect.NewDocumentStoreServiceClient).Read, h.Machine.Restored()
	request := &fleetv1.ReadDocumentsRequest{Kind: document.Secret}
	if idle && time.Since(c.fetched) < fetchEvery {
		request.Name = new("-") // no secret has this name, so the answer is only the sequence
	}
	answer, err := read(ctx, request)
	switch {
	case err != nil:
		return errNoController
	case request.Name != nil && answer.GetSequence() != c.sequence:
		return c.update(ctx, false)
	}
	for _, newest := range c.file.GetNewest() {
		if newest.GetSeen() >= answer.GetSequence() && restored == c.file.GetRestored() {
			return errBehind
		}
	}
	changed := request.Name == nil && (restored != c.file.GetRestored() || !slices.EqualFunc(answer.GetVersions(), c.file.GetVersions(), bytes.Equal))
	if changed {
		if err := c.take(answer.GetVersions(), restored); err != nil {
			return err
		}
	}
	if request.Name == nil {
		c.sequence, c.fetched = answer.GetSequence(), time.Now()
	}
	c.file.Confirmed = time.Now().UnixMilli()
	if changed || time.Since(c.saved) > saveEvery {
		c.register.Keep(copyFile, c.file)
		c.saved = time.Now()
	}
	return nil
}

// take verifies versions, and makes them the copy. It refuses one that is older than this machine
// has held: that would bring back a reader who was taken off.
func (c *localCopy) take(versions [][]byte, restored int64) error {
	log, newest := c.register.Host.Machine.Trust(), map[string]*continuityv1.SecretCopy_Newest{}
	if restored == c.file.GetRestored() {
		maps.Copy(newest, c.file.GetNewest())
	}
	var all []secret
	for _, raw := range versions {
		s, err := verified(raw, log)
		if err == nil && len(all) > 0 && all[len(all)-1].name >= s.name {
			err = errors.New("it is out of order")
		}
		if err != nil {
			return fmt.Errorf("a controller sent a secret that this machine cannot verify (%w)", err)
		}
		was, signer := newest[s.name], s.doc.Signer()
		sameAuthor := bytes.Equal(was.GetAuthor(), signer)
		author, _ := log.Technician(signer)
		switch {
		case s.doc.Seen < was.GetSeen():
			return errBehind
		case s.doc.Seen == was.GetSeen() && sameAuthor:
			s.doubtful = was.GetDoubtful()
		default:
			s.doubtful = !active(author) || was != nil && !author.Admin && (!sameAuthor || was.GetDoubtful())
		}
		newest[s.name] = &continuityv1.SecretCopy_Newest{Seen: s.doc.Seen, Author: signer, Doubtful: s.doubtful}
		all = append(all, s)
	}
	c.secrets = all
	c.file.Versions = versions
	c.file.Newest = newest
	c.file.Restored = restored
	return nil
}

// verified opens a StoredDocument. A body that cannot be read gives a secret without readers, so
// that one technician's bad document does not block the others, and can be removed.
func verified(raw []byte, log *trust.Log) (secret, error) {
	var stored warrenv1.StoredDocument
	if err := proto.Unmarshal(raw, &stored); err != nil {
		return secret{}, err
	}
	v, err := document.Open(&stored, log)
	if err != nil {
		return secret{}, err
	}
	if v.Kind != document.Secret || v.Deleted {
		return secret{}, document.ErrInvalid
	}
	s := secret{sealed: sealed{&continuityv1.SealedSecret{}, v.Name, v.Customer}, doc: v}
	if proto.Unmarshal(v.Body, s.SealedSecret) != nil || !s.wellFormed() {
		s.SealedSecret = &continuityv1.SealedSecret{}
	}
	return s, nil
}

func active(t trust.Technician) bool { return t.Name != "" && !t.Revoked && !t.Ended(time.Now()) }
