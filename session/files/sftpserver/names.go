package sftpserver

import (
	"errors"
	"fmt"
	"os/user"
)

// maxNames bounds a cache of names.
const maxNames = 4096

var errTooManyIDs = errors.New("the request has too many IDs for one reply")

// nameCache caches the names of users or of groups.
type nameCache struct {
	lookUp func(id string) string
	known  map[uint32]string
}

func userNames() nameCache {
	return nameCache{known: map[uint32]string{}, lookUp: func(id string) string {
		if u, err := user.LookupId(id); err == nil {
			return u.Username
		}
		return ""
	}}
}

func groupNames() nameCache {
	return nameCache{known: map[uint32]string{}, lookUp: func(id string) string {
		if g, err := user.LookupGroupId(id); err == nil {
			return g.Name
		}
		return ""
	}}
}

// nameOf returns the name for an ID, or "" if the ID is unknown.
func (c nameCache) nameOf(id uint32) string {
	name, ok := c.known[id]
	if !ok {
		if len(c.known) == maxNames {
			clear(c.known)
		}
		name = c.lookUp(fmt.Sprint(id))
		c.known[id] = name
	}
	return name
}

func (c nameCache) encodeNames(ids []uint32) string {
	var list encoder
	for _, id := range ids {
		list.putText(c.nameOf(id))
	}
	return string(list.buf)
}

// namesByID answers OpenSSH's extension users-groups-by-id.
func (s *server) namesByID(r request) error {
	users := s.users.encodeNames(r.uids)
	groups := s.groups.encodeNames(r.gids)
	if len(users)+len(groups) > maxData {
		return errTooManyIDs
	}
	s.out.beginReply(replyExtended, r.id).putText(users, groups)
	return nil
}
