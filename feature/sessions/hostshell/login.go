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
	// keyWait is how long a host has to show its key.
	keyWait = 30 * time.Second
	// attempts is how often a password is asked for, as in OpenSSH.
	attempts = 3
)

// login is one SSH handshake, with a person who answers its questions.
type login struct {
	prompter
	host, user string
	keys       *Keys

	known     hostKey
	passwords int // asked for so far
}

func (l *login) run(conn net.Conn) (_ *ssh.Client, err error) {
	if l.known, err = l.keys.find(l.host); err != nil {
		return nil, err
	}
	silent := time.AfterFunc(keyWait, func() { _ = conn.Close() })
	defer silent.Stop()
	cancelled := false
	// After an error the library goes on to the next method, unless conn is closed.
	ask := func(question string, echo bool) (string, error) {
		answer, err := l.ask(question, echo)
		if cancelled = err != nil; cancelled {
			_ = conn.Close()
		}
		return answer, err
	}
	c, channels, requests, err := ssh.NewClientConn(conn, l.host, &ssh.ClientConfig{
		User: l.user, Auth: l.methods(ask), HostKeyAlgorithms: algorithms(l.known.Type),
		BannerCallback: func(text string) error {
			l.say(text)
			return nil
		},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			silent.Stop()
			return l.verify(hostKey{key.Type(), ssh.FingerprintSHA256(key)})
		},
	})
	switch {
	case cancelled:
		return nil, errCancelled
	case err != nil:
		return nil, l.explain(err)
	}
	return ssh.NewClient(c, channels, requests), nil
}

// algorithms puts those of the known key first, so that a host that gains a key of
// another type does not seem to have changed.
func algorithms(known string) []string {
	rsa := []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256, ssh.KeyAlgoRSA}
	all := append([]string{ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521}, rsa...)
	switch known {
	case "":
		return all
	case ssh.KeyAlgoRSA:
		return append(rsa, all...)
	}
	return append([]string{known}, all...)
}

// verify is also called whenever the connection changes its session keys.
func (l *login) verify(key hostKey) error {
	if l.known == (hostKey{}) {
		l.say(fmt.Sprintf("The key of %s is not known yet. Compare its fingerprint with the one on the host:\n  %s %s\n", l.host, key.Type, key.Fingerprint))
		answer, err := l.ask("Trust this key? (yes/no) ", true)
		if answer = strings.TrimSpace(answer); err != nil || !strings.EqualFold(answer, "yes") && !strings.EqualFold(answer, "y") {
			return errCancelled
		}
		if l.known, err = l.keys.accept(l.host, key); err != nil {
			return err
		}
	}
	if key != l.known {
		return fault.New(fault.Denied, "the SSH key of %s has changed from %s to %s: somebody may be posing as the host", l.host, l.known.Fingerprint, key.Fingerprint).
			Try("warren gateway forget-key %s, if you know why it has changed", l.host)
	}
	return nil
}

func (l *login) methods(ask func(question string, echo bool) (string, error)) []ssh.AuthMethod {
	interactive := func(_, instruction string, questions []string, echo []bool) (answers []string, err error) {
		if instruction != "" {
			l.say(instruction + "\n")
		}
		answers = make([]string, len(questions))
		for i := 0; i < len(questions) && err == nil; i++ {
			l.passwords++
			answers[i], err = ask(questions[i], echo[i])
		}
		return answers, err
	}
	password := func() (string, error) {
		if l.passwords++; l.passwords > 1 {
			l.say("That was not accepted.\n")
		}
		return ask(fmt.Sprintf("Password of %s on %s: ", l.user, l.host), false)
	}
	return []ssh.AuthMethod{
		ssh.RetryableAuthMethod(ssh.PasswordCallback(password), attempts),
		ssh.RetryableAuthMethod(ssh.KeyboardInteractive(interactive), attempts),
	}
}

func (l *login) explain(err error) error {
	var known *fault.Error
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, errCancelled):
		return errCancelled
	case l.passwords > 0:
		return fault.New(fault.Denied, "%s did not accept the login of %q", l.host, l.user).Try("again, with a user and password of the host")
	case strings.Contains(err.Error(), "unable to authenticate"): // the library has no type for it
		return fault.New(fault.Denied, "%s accepts no passwords", l.host).Try("warren shell %s, which uses your SSH keys", l.host)
	}
	return fault.New(fault.Unavailable, "no SSH connection to %s: %.200q", l.host, err.Error()).Try("warren shell %s, which uses your own ssh and its settings", l.host)
}
