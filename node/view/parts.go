package view

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// partSize is how many bytes of entries are sent and verified at once.
const partSize = 1 << 20

func firstPart(entries iter.Seq[*warrenv1.Statement]) (part []*warrenv1.Statement, more bool) {
	size := 0
	for s := range entries {
		if size >= partSize {
			return part, true
		}
		part = append(part, s)
		size += proto.Size(s)
	}
	return part, false
}

// partial is a long log of which parts are still to come. Nobody sees it until they have: it may
// lack this machine, or hold as an admin somebody whom a later part revokes.
type partial struct {
	log    *trust.Log
	packed *packed
	// held was in force when the first part came. inForce is that with the parts' revocations.
	held, inForce *trust.Log
	// resumed is set for a history that is to replace the one in force; see Resume.
	resumed *time.Time
}

// follows tells that log, which is in force, has gained nothing from elsewhere since the last part.
// A revocation from elsewhere has to count against the parts, so they are verified anew then.
func (p *partial) follows(log *trust.Log) bool {
	return p != nil && p.log != nil && p.resumed == nil &&
		(log == p.inForce || p.inForce != nil && log.Head() == p.inForce.Head() && log.Size() == p.inForce.Size())
}

func (p *partial) resumesWith(v *warrenv1.View) bool {
	return p != nil && p.resumed != nil && len(v.GetController()) > 0 && len(v.GetEntries()) > 0 && v.GetFromSequence() == p.log.Len()
}

// Verified is how many entries this machine need not be sent, and the hash of the last: those in
// force, or those of the parts that have come so far.
func (c *Cache) Verified() (entries uint64, head [32]byte) {
	c.merging.Lock()
	defer c.merging.Unlock()
	log := c.Now().Log
	if c.partial.follows(log) {
		log = c.partial.log
	}
	if log == nil {
		return 0, head
	}
	return log.Len(), log.Head()
}

// grownInParts is grown for a View that may be long, or a part of a long one.
func (c *Cache) grownInParts(before Now, v *warrenv1.View) (next Now, late, err error) {
	p := c.partial
	begun := p.follows(before.Log)
	ahead := v.GetFromSequence() > 0 && (before.Log == nil || v.GetFromSequence() > before.Log.Len())
	_, long := firstPart(slices.Values(v.GetEntries()))
	if len(v.GetEntries()) == 0 || !long && !v.GetMore() && !(begun && ahead) {
		if !begun && p != nil && p.resumed == nil {
			c.partial = nil
		}
		return c.grown(before, before.Log, v)
	}
	if !begun {
		p = &partial{log: before.Log, packed: c.packed, held: before.Log}
	}
	c.partial = nil
	next, late, err = c.advance(p, before, v)
	switch {
	case err != nil && begun && ahead: // the earlier parts may be a lying peer's
		return before, nil, fmt.Errorf("%w: %s", ErrGap, err.Error())
	case err != nil && begun:
		return c.grownInParts(before, v)
	case err != nil:
		return before, nil, err
	case v.GetMore():
		if before.Log != nil { // revocations wait for nothing
			before.Log, _, err = before.Log.Extend(nil, v.GetRevocations())
		}
		c.partial = p
		p.inForce = before.Log
		return before, nil, err
	}
	if before.Log != nil {
		next.Log, _, err = next.Log.Extend(nil, Beyond(before.Log, next.Log))
	}
	if err == nil {
		c.packed = p.packed
	}
	return next, late, err
}

// advance verifies the entries of v part by part, and packs each before it reads the next.
// Unless v has More, it gives next with the whole log.
func (c *Cache) advance(p *partial, next Now, v *warrenv1.View) (_ Now, late, err error) {
	part := &warrenv1.View{FromSequence: v.GetFromSequence(), Revocations: v.GetRevocations()}
	for rest := v.GetEntries(); len(rest) > 0; rest = rest[len(part.GetEntries()):] {
		var more bool
		if part.Entries, more = firstPart(slices.Values(rest)); !more && !v.GetMore() {
			break
		}
		if p.log, err = grow(c.mesh, p.log, part, true); err != nil {
			return next, nil, err
		}
		if p.log, p.packed, err = c.pack(p.log, p.packed, false); err != nil {
			return next, nil, err
		}
		part.FromSequence += uint64(len(part.GetEntries()))
	}
	if v.GetMore() {
		return next, nil, nil
	}
	next.Log = p.log
	return c.grown(next, p.held, v)
}
