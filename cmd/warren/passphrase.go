package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/textfile"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/passphrase"
)

func newUnlock(a *app) *cobra.Command {
	var file string
	length := span(10 * time.Hour)
	cmd := &cobra.Command{
		Use:   "unlock",
		Short: "Unlock your key for the working day",
		Long: `Unlock a key that has a passphrase. This machine's node keeps it in memory until
the time is up, you lock it, or the node stops. On a terminal, commands that
need the key ask for the passphrase by themselves.`,
		Example: "  warren unlock\n  warren unlock --for 2h --secret-file passphrase.txt",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			if length.seconds() < 1 {
				return fault.New(fault.Invalid, "--for needs at least one second").Try("--for 10h")
			}
			state, err := c.Keys.Get(ctx, &warrenv1.KeyRequest{})
			if err == nil && state.GetHasPassphrase() {
				state, err = a.unlock(ctx, c, file, length)
			}
			if err != nil {
				return err
			}
			return a.printKey(state)
		}),
	}
	cmd.Flags().Var(&length, "for", "how long the key stays unlocked, up to 7d")
	cmd.Flags().StringVar(&file, "secret-file", "", "file whose first line is the passphrase (default: ask)")
	a.completeFlag(cmd, "for", oneOf("1h", "4h", "10h"))
	return cmd
}

func newLock(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "lock",
		Short: "Lock your key",
		Long: `Lock a key that has a passphrase. Until it is unlocked, no session or job can be
started and nothing can be changed from here. Open sessions go on, and so do
lists, charts and alerts.`,
		Example: "  warren lock",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			state, err := c.Keys.Lock(ctx, &warrenv1.KeyRequest{})
			if err != nil {
				return err
			}
			return a.printKey(state)
		}),
	}
}

func newTechniciansPassphrase(a *app) *cobra.Command {
	var file, oldFile, recoveryFile string
	var remove bool
	cmd := &cobra.Command{
		Use:   "passphrase",
		Short: "Set, change or remove the passphrase of your key",
		Long: `Set, change or remove the passphrase of the technician's key on this machine.
With one, the key is encrypted on disk, and you are asked for it once a working
day.

If you have forgotten it: an admin sets a new one with the mesh's recovery key.
Anybody else asks an admin to remove them, runs warren leave, and joins again.`,
		Example: `  warren technicians passphrase
  warren technicians passphrase --remove
  warren technicians passphrase --recovery-key recovery.txt`,
		Args: noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			req := &warrenv1.KeyRequest{}
			state, err := c.Keys.Get(ctx, req)
			if err != nil {
				return err
			}
			oldFlag := "--old-secret-file"
			if remove && oldFile == "" {
				oldFile = file
				oldFlag = "--secret-file"
			}
			switch key, err := recoveryKey(recoveryFile); {
			case err != nil:
				return err
			case key != nil:
				req.Recovery = key.Seed()
			case state.GetHasPassphrase():
				if req.Passphrase, err = a.keyPassphrase(oldFile, oldFlag, "Enter the passphrase that the key has now.", false); err != nil {
					return err
				}
			}
			if !remove {
				if req.Next, err = a.keyPassphrase(file, "--secret-file", "Choose the new passphrase.", true); err != nil {
					return err
				}
			}
			if state, err = c.Keys.SetPassphrase(ctx, req); err != nil {
				return err
			}
			if state.GetUntold() {
				a.say("note: admins see the change once a controller of this version has taken it; this machine keeps trying.")
			}
			return a.printKey(state)
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&remove, "remove", false, "store the key without a passphrase again")
	f.StringVar(&file, "secret-file", "", "file whose first line is the new passphrase or, with --remove, the present one (default: ask)")
	f.StringVar(&oldFile, "old-secret-file", "", "file whose first line is the present passphrase (default: ask)")
	f.StringVar(&recoveryFile, "recovery-key", "", "file with the mesh's recovery key, instead of an admin's forgotten passphrase")
	return cmd
}

func (a *app) printKey(k *warrenv1.KeyState) error {
	name := printable(k.GetTechnician())
	until := seconds(k.GetUntil())
	switch {
	case a.json:
		// JSON of unlock, lock, technicians passphrase.
		return a.printJSON(struct {
			Technician    string `json:"technician"`
			HasPassphrase bool   `json:"has_passphrase"`
			Locked        bool   `json:"locked"`
			// Until is when the key locks itself. It is empty if the key is locked or has no passphrase.
			Until string `json:"until"`
		}{k.GetTechnician(), k.GetHasPassphrase(), k.GetLocked(), stamp(until)})
	case !k.GetHasPassphrase():
		a.say("The key of %s has no passphrase.", name)
	case k.GetLocked():
		a.say("The key of %s is locked.", name)
	default:
		a.say("The key of %s has a passphrase, and is unlocked until %s.", name, clock(until))
	}
	return nil
}

// keyPassphrase reads a passphrase from the file that flag has named, or asks for it.
func (a *app) keyPassphrase(file, flag, intro string, twice bool) (string, error) {
	switch {
	case file == "-": // blank lines count, since a stored key may be sealed with them
		content, err := a.readInput(file, maxSettings)
		if err == nil && twice {
			_, err = decodeFile(file, content)
		}
		text := withoutLastLineEnd(textfile.DecodeLenient(content))
		if err == nil && (len(text) == 0 || len(content) > maxSettings) {
			err = fault.New(fault.Invalid, "standard input has no passphrase, or far more than one").Try("%s FILE", flag)
		}
		return string(text), err
	case file == "" && !a.interactive():
		return "", fault.New(fault.Invalid, "this needs a passphrase, and there is no terminal to ask on").Try("%s FILE", flag)
	case file == "":
		fmt.Fprintln(a.err, intro)
	}
	return a.passphrase(file, twice)
}

// askPassphrase reads one line from the terminal without showing it.
func (a *app) askPassphrase(prompt string) (string, error) {
	fmt.Fprint(a.err, prompt)
	text, err := a.unseen()
	fmt.Fprintln(a.err)
	if err != nil {
		return "", fault.New(fault.Invalid, "read the passphrase: %w", err)
	}
	return string(text), nil
}

// offerPassphrase asks for the passphrase of a new key, and returns "" if the person wants none.
func (a *app) offerPassphrase() (string, error) {
	a.say("A passphrase protects your key if somebody copies it. You type it once a working day.")
	for {
		text, err := a.askPassphrase("Passphrase (Enter for none): ")
		if err != nil || text == "" {
			return "", err
		}
		if err := passphrase.Check(text); err != nil {
			a.say("That is too short: %s.", fault.Of(err).Error())
			continue
		}

		again, err := a.askPassphrase("Repeat the passphrase: ")
		if err != nil || again == text {
			return again, err
		}
		a.say("The two passphrases differ.")
	}
}

// unlock gives somebody at a terminal three attempts.
func (a *app) unlock(ctx context.Context, c *client.Local, file string, length span) (*warrenv1.KeyState, error) {
	intro := "Unlock your key."
	for attempt := 1; ; attempt++ {
		text, err := a.keyPassphrase(file, "--secret-file", intro, false)
		if err != nil {
			return nil, err
		}
		state, err := c.Keys.Unlock(ctx, &warrenv1.KeyRequest{Passphrase: text, Seconds: length.seconds()})
		isLastAttempt := file != "" || attempt == 3
		if err == nil || isLastAttempt || fault.Of(err).Said.Code != fault.WrongPassphrase {
			return state, err
		}
		intro = "That is not the passphrase."
	}
}

// askingForKey has c ask for the passphrase where a call needs it, if somebody is there to ask.
func (a *app) askingForKey(c *client.Local) *client.Local {
	if a.interactive() {
		c.Unlock = func(ctx context.Context) error {
			_, err := a.unlock(ctx, c, "", 0)
			return err
		}
	}
	return c
}

// unlockFirst is for commands whose call is a stream, which cannot be repeated once they have
// taken over the terminal. Whatever else is wrong, the stream says it.
func unlockFirst(ctx context.Context, c *client.Local) error {
	if c.Unlock == nil {
		return nil
	}
	if state, _ := c.Keys.Get(ctx, &warrenv1.KeyRequest{}); !state.GetLocked() {
		return nil
	}
	return c.Unlock(ctx)
}

// passphrasesWait is how long a list of technicians waits for the controllers.
const passphrasesWait = 3 * time.Second

// passphrases tells of a technician whether their key has one: "set", "none" or "unknown".
// Only admins are shown it.
func (a *app) passphrases(ctx context.Context, c *client.Local) (of func(*warrenv1.Technician) string, shown bool) {
	ctx, cancel := context.WithTimeout(ctx, passphrasesWait)
	defer cancel()
	r, err := c.Keys.List(ctx, &warrenv1.KeyRequest{})
	shown = fault.KindOf(err) != fault.Denied
	if shown && err != nil {
		a.say("It is not known whose key has a passphrase: %s.", printable(fault.Of(err).Error()))
	}
	return func(t *warrenv1.Technician) string {
		switch {
		case err != nil || t.GetRevoked():
			return "unknown"
		case slices.Contains(r.GetTechnicians(), t.GetName()):
			return "set"
		}
		return "none"
	}, shown
}
