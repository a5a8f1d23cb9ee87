package sftpserver

import (
	"errors"
	"fmt"
	"os/user"
)

// maxNames bounds a cache of names.
const maxNames = 4096

var errTooManyIDs = errors.New("the request has too many IDs for one reply")

// names caches the names of users or of groups.
type names struct {
	lookUp func(id string) string
	known  map[uint32]string
}

func userNames() names {
	return names{known: map[uint32]string{}, lookUp: func(id string) string {
		if u, err := user.LookupId(id); err == nil {
			return u.Username
		}
		return ""
	}}
}

func groupNames() names {
	return names{known: map[uint32]string{}, lookUp: func(id string) string {
		if g, err := user.LookupGroupId(id); err == nil {
			return g.Name
		}
		return ""
	}}
}

// of is empty for an unknown ID.
func (n names) of(id uint32) string {
	name, ok := n.known[id]
	if !ok {
		if len(n.known) == maxNames {
			clear(n.known)
		}
		name = n.lookUp(fmt.Sprint(id))
		n.known[id] = name
	}
	return name
}

func (n names) list(ids []uint32) string {
	var list encoder
	for _, id := range ids {
		list.text(n.of(id))
	}
	return string(list.buf)
}

func (s *server) namesByID(r request) error {
	users := s.users.list(r.uids)
	groups := s.groups.list(r.gids)
	if len(users)+len(groups) > maxData {
		return errTooManyIDs
	}
	s.out.begin(replyExtended, r.id).text(users, groups)
	return nil
}
