package hostshell

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"warren/node/fault"
)

const (
	// hostKeyTimeout is how long a host has to present its key.
	hostKeyTimeout = 30 * time.Second
	// maxAttempts is how often the user is asked for a password, as in OpenSSH.
	maxAttempts = 3
)

// login is one SSH handshake, during which a person answers prompts.
type login struct {
	prompter
	host, user string
	keys       *Keys

	knownKey        hostKey
	passwordPrompts int // the number of prompts so far
}

// handshake verifies the host's key and authenticates the user over conn.
func (l *login) handshake(conn net.Conn) (_ *ssh.Client, err error) {
	if l.knownKey, err = l.keys.keyOf(l.host); err != nil {
		return nil, err
	}

	keyTimer := time.AfterFunc(hostKeyTimeout, func() { _ = conn.Close() })
	defer keyTimer.Stop()
	cancelled := false
	// Close conn when the user cancels, or the library would go on to the next authentication
	// method.
	ask := func(question string, echo bool) (string, error) {
		answer, err := l.askLine(question, echo)
		if cancelled = err != nil; cancelled {
			_ = conn.Close()
		}
		return answer, err
	}

	c, channels, requests, err := ssh.NewClientConn(conn, l.host, &ssh.ClientConfig{
		User: l.user, Auth: l.authMethods(ask), HostKeyAlgorithms: hostKeyAlgorithms(l.knownKey.Type),
		BannerCallback: func(text string) error {
			l.printText(text)
			return nil
		},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			keyTimer.Stop()
			return l.verifyHostKey(hostKey{key.Type(), ssh.FingerprintSHA256(key)})
		},
	})
	switch {
	case cancelled:
		return nil, errCancelled
	case err != nil:
		return nil, l.explainFailure(err)
	}
	return ssh.NewClient(c, channels, requests), nil
}

// hostKeyAlgorithms returns the accepted algorithms, with those for knownType first. That way, a
// host that gains a key of another type does not seem to have changed its key.
func hostKeyAlgorithms(knownType string) []string {
	rsa := []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256, ssh.KeyAlgoRSA}
	all := append([]string{ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521}, rsa...)
	switch knownType {
	case "":
		return all
	case ssh.KeyAlgoRSA:
		return append(rsa, all...)
	}
	return append([]string{knownType}, all...)
}

// verifyHostKey checks key against the host's known key. If none is known, it asks the user to
// accept key. The library also calls it whenever the connection renews its session keys.
func (l *login) verifyHostKey(key hostKey) error {
	if l.knownKey == (hostKey{}) {
		l.printText(fmt.Sprintf("The key of %s is not known yet. Compare its fingerprint with the one on the host:\n  %s %s\n", l.host, key.Type, key.Fingerprint))
		answer, err := l.askLine("Trust this key? (yes/no) ", true)
		if answer = strings.TrimSpace(answer); err != nil || !strings.EqualFold(answer, "yes") && !strings.EqualFold(answer, "y") {
			return errCancelled
		}
		if l.knownKey, err = l.keys.storeIfAbsent(l.host, key); err != nil {
			return err
		}
	}

	if key != l.knownKey {
		return fault.New(fault.Denied, "the SSH key of %s has changed from %s to %s: somebody may be posing as the host", l.host, l.knownKey.Fingerprint, key.Fingerprint).
			Try("warren gateway forget-key %s, if you know why it has changed", l.host).
			Says(fault.HostKeyChanged, fmt.Sprint(l.host), l.knownKey.Fingerprint, key.Fingerprint)
	}
	return nil
}

func (l *login) authMethods(ask func(question string, echo bool) (string, error)) []ssh.AuthMethod {
	interactive := func(_, instruction string, questions []string, echo []bool) (answers []string, err error) {
		if instruction != "" {
			l.printText(instruction + "\n")
		}
		answers = make([]string, len(questions))
		for i := 0; i < len(questions) && err == nil; i++ {
			l.passwordPrompts++
			answers[i], err = ask(questions[i], echo[i])
		}
		return answers, err
	}

	password := func() (string, error) {
		if l.passwordPrompts++; l.passwordPrompts > 1 {
			l.printText("That was not accepted.\n")
		}
		return ask(fmt.Sprintf("Password of %s on %s: ", l.user, l.host), false)
	}

	return []ssh.AuthMethod{
		ssh.RetryableAuthMethod(ssh.PasswordCallback(password), maxAttempts),
		ssh.RetryableAuthMethod(ssh.KeyboardInteractive(interactive), maxAttempts),
	}
}

// explainFailure converts the error of a handshake to a fault, or to errCancelled.
func (l *login) explainFailure(err error) error {
	var asFault *fault.Error
	switch {
	case errors.As(err, &asFault):
		return asFault
	case errors.Is(err, errCancelled):
		return errCancelled
	case l.passwordPrompts > 0:
		return fault.New(fault.Denied, "%s did not accept the login of %q", l.host, l.user).Try("again, with a user and password of the host").
			Says(fault.LoginRefused, fmt.Sprint(l.host), l.user)
	case strings.Contains(err.Error(), "unable to authenticate"): // the library has no error type for this
		return fault.New(fault.Denied, "%s accepts no passwords", l.host).Try("warren shell %s, which uses your SSH keys", l.host).
			Says(fault.NoPasswords, fmt.Sprint(l.host))
	}
	return fault.New(fault.Unavailable, "no SSH connection to %s: %.200q", l.host, err.Error()).Try("warren shell %s, which uses your own ssh and its settings", l.host).
		Says(fault.NoSSH, fmt.Sprint(l.host))
}
