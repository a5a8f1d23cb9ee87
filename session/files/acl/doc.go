// Package acl tells where a file's mode alone would let more people in than its ACL does. It is for code
// that gives a new file the mode of another. It reads Linux's ACLs, and changes none.
package acl
