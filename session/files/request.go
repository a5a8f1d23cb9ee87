package files

import (
	"fmt"
	"strings"

	"warren/session"
)

// Verb is what grants and offers call this kind.
const Verb = "files"

// The protocols that a request can ask for.
const (
	protocolSFTP = "sftp"
	protocolCopy = "copy1"
)

// SFTPRequest returns the payload of a session that carries SFTP version 3 over
// session.Bytes.
func SFTPRequest() []byte { return []byte(protocolSFTP) }

// CopyRequest returns the payload of a session for one end of a copy, which runs over one side
// connection. A session that resumes the copy repeats the id. The device then ends the earlier
// session, whose loss it may not have noticed yet.
func CopyRequest(id session.ID) []byte { return []byte(protocolCopy + " " + id.String()) }

// protocolOf validates a payload, and returns the protocol that it asks for.
func protocolOf(payload []byte) (string, error) {
	if string(payload) == protocolSFTP {
		return protocolSFTP, nil
	}

	protocol, id, _ := strings.Cut(string(payload), " ")
	if _, err := session.ParseID(id); err != nil || protocol != protocolCopy {
		return "", fmt.Errorf("file protocol %.40q: %w", payload, session.ErrInvalid)
	}
	return protocolCopy, nil
}
