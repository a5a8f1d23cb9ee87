package fault

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
)

// plainPhrases replaces libraries' messages about connections and deadlines, which are written for
// programmers, by wording for users. It matches text, because errors cross the wire as text. A
// phrase that is contained in another must be listed after the longer phrase.
var plainPhrases = strings.NewReplacer( //nolint:gochecknoglobals // a list of words
	// context, net, os
	context.DeadlineExceeded.Error(), noAnswer,
	context.Canceled.Error(), "it was ended before it was done",
	os.ErrDeadlineExceeded.Error(), noAnswer,
	"Client.Timeout exceeded while awaiting headers", noAnswer,
	net.ErrClosed.Error(), closed,
	io.ErrClosedPipe.Error(), closed,
	io.ErrUnexpectedEOF.Error(), brokeOff,
	syscall.ECONNRESET.Error(), brokeOff,
	syscall.EPIPE.Error(), brokeOff,
	// Windows
	"An existing connection was forcibly closed by the remote host.", brokeOff,
	"No connection could be made because the target machine actively refused it.", "connection refused",
	// hashicorp/raft
	"leadership lost while committing log", "another controller leads since",
	"leadership transfer in progress", "another controller takes over just now",
	"node is not the leader", "this controller does not lead",
	"timed out enqueuing operation", "this controller has too much to do",
	"raft is already shutdown", "this controller is ending",
	// pion
	"the agent is closed", closed,
	"conn is closed", closed,
	"connection timed out during handshake", noAnswer,
	"stream closed", closed,
)

const (
	noAnswer = "there was no answer in time"
	closed   = "the connection was closed"
	brokeOff = "the connection broke off"
)

var (
	// netOpPrefix matches the operation that package net puts before an error. It captures the
	// remote address, which is the only helpful part.
	netOpPrefix = regexp.MustCompile(`\b(?:dial|read|write|accept) (?:tcp|udp|unix|ip|pipe)[46]? (?:[^ ]+->)?([^ ]+): (?:connect: |read: |write: |connectex: |wsarecv: |wsasend: |i/o )?`)
	// httpRequestPrefix matches the method and URL that net/http puts before an error.
	httpRequestPrefix = regexp.MustCompile(`\b(?:Get|Post|Put|Head) "[^"]*": `)
	// trailingEOF matches a bare io.EOF at the end of a message.
	trailingEOF = regexp.MustCompile(`(^|: )EOF$`)
)

// plainText returns an error's text with the libraries' jargon replaced.
func plainText(text string) string {
	text = plainPhrases.Replace(httpRequestPrefix.ReplaceAllString(text, ""))
	text = netOpPrefix.ReplaceAllString(text, "$1: ")
	return trailingEOF.ReplaceAllString(text, "${1}"+brokeOff)
}

// isConnectionError reports whether err comes from a connection or a deadline, so that a retry may
// work.
func isConnectionError(err error) bool {
	var op *net.OpError
	for _, known := range []error{
		context.Canceled, context.DeadlineExceeded, os.ErrDeadlineExceeded, net.ErrClosed,
		io.ErrClosedPipe, io.ErrUnexpectedEOF, syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EPIPE,
	} {
		if errors.Is(err, known) {
			return true
		}
	}
	return errors.As(err, &op) && op.Op != "listen" // a failure to listen is a local problem
}
