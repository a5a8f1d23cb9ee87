//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"unicode/utf16"

	"github.com/creack/pty"
)

// laptopFolder is where the technician has unpacked the zip, and works; below C:\.
const laptopFolder = `Büro von Änne`

// laptop is the technician anna, whose node runs in a terminal beside desk's service. She
// works on the Linux device box.
type laptop struct {
	*office
	known map[string]string // what commands have printed, for later ones
	ran   []string          // the command lines so far
}

// laptop joins a technician from Windows, who then uses every command. At the end she and
// the machines that she has invited have left the mesh.
func (o *office) laptop(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := &laptop{office: o, known: map[string]string{"user": o.user, "recovery": "Z:" + o.path("hq/recovery.txt")}}
	if err := l.unpack(); err != nil {
		return err
	}
	node, err := l.join(ctx)
	if err != nil {
		return err
	}
	box, err := l.inviteBox(ctx)
	if err != nil {
		return err
	}
	// All of these run, so that one failure hides no other.
	err = errors.Join(l.do(ctx, daily()...), l.terminal(ctx), l.copy(ctx), l.policy(ctx), l.forwards(ctx), l.console(ctx),
		l.do(ctx, members()...), l.others(ctx), l.do(ctx, slices.Concat(gateways(), refusals(), dismantling(), monitoring(), jobs())...),
		l.do(ctx, slices.Concat(vulnerabilities(), automation())...),
		l.do(ctx, slices.Concat(polling(), register(), backups(), emergencies(), oversight(), keys(), customers(), farewell())...))
	if _, revoked := o.hq(ctx, "revoke", "laptop", "--reason", "returned", "--yes"); err != nil || revoked != nil {
		err = errors.Join(err, revoked)
		return fmt.Errorf("%w\nher node said:\n%s", err, node.said())
	}
	_, _ = box.Process.Kill(), box.wait()
	return errors.Join(node.ends(ctx), l.missed(), o.online(ctx))
}

// file is where Linux has a file of the technician's folder.
func file(name string) string { return drive(laptopFolder + `\` + name) }

// unpack makes the technician's folder. Its texts end their lines as Notepad does.
func (l *laptop) unpack() error {
	program, err := os.ReadFile(l.path(older + ".exe"))
	if err != nil {
		return err
	}
	err = errors.Join(os.MkdirAll(file("Skripte"), 0o700), os.WriteFile(file("warren.exe"), program, 0o700))
	// The machine that is backed up runs Linux, so its restic lies beside the program under that name.
	err = errors.Join(err, os.Symlink(filepath.Join(filepath.Dir(l.program), "restic"), file("restic-linux-"+runtime.GOARCH)))
	for name, content := range papers() {
		err = errors.Join(err, os.WriteFile(file(name), []byte(strings.ReplaceAll(content, "\n", "\r\n")), 0o600))
	}
	return err
}

// command is a command as the technician types it.
func (l *laptop) command(ctx context.Context, args ...string) *exec.Cmd {
	l.ran = append(l.ran, strings.Join(args, " "))
	cmd := exec.CommandContext(ctx, "wine", append([]string{`C:\` + laptopFolder + `\warren.exe`}, args...)...)
	cmd.Dir = file("")
	cmd.Env = append(os.Environ(), `WARREN_STATE=C:\users\`+l.user+`\AppData\Local\warren`, `EDITOR=cmd /c editor.cmd`, "VISUAL=")
	return cmd
}

// running is a command that has been started.
type running struct {
	*exec.Cmd
	log  string // has its output and its errors
	wait func() error
}

func (l *laptop) start(cmd *exec.Cmd) (*running, error) {
	log, err := os.CreateTemp(l.dir, "laptop")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	return &running{cmd, log.Name(), sync.OnceValue(cmd.Wait)}, cmd.Start()
}

func (r *running) said() string { return text(r.log) }

// says waits for a pattern, and returns its match and groups.
func (r *running) says(ctx context.Context, pattern string) (found []string, err error) {
	err = until(ctx, "a command says "+pattern, func() error {
		if found = regexp.MustCompile(pattern).FindStringSubmatch(r.said()); found == nil {
			return fmt.Errorf("%s says %q", r.Cmd, r.said())
		}
		return nil
	})
	return found, err
}

// ends waits for the command to end with the exit code 0.
func (r *running) ends(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = r.Process.Kill() })()
	if err := r.wait(); err != nil {
		return fmt.Errorf("%s: %w: %s", r.Args[2:], err, r.said())
	}
	return nil
}

// join returns the technician's node, once it is up.
func (l *laptop) join(ctx context.Context) (_ *running, err error) {
	if l.known["link"], err = l.hq(ctx, "invite", "--role", "technician", "--admin"); err != nil {
		return nil, err
	}
	joining, err := l.start(l.command(ctx, "join", l.known["link"], "--name", "laptop", "--person", "anna", "--yes"))
	if err != nil {
		return nil, err
	}
	err = until(ctx, "hq approves the laptop", func() error {
		_, err := l.hq(ctx, "approve", "laptop", "--yes")
		return err
	})
	if err := errors.Join(err, joining.ends(ctx)); err != nil {
		return nil, err
	}
	node, err := l.start(l.command(ctx, "up", "--listen", ":42100", "--console", "localhost:7791"))
	if err == nil {
		_, err = node.says(ctx, `(?m)^ready`)
	}
	return node, err
}

// linux is a command on another Linux machine than hq.
func (l *laptop) linux(ctx context.Context, name string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, l.program, append([]string{"--state", l.path(name)}, args...)...)
}

// knock has a Linux machine ask to join, with a link from the laptop.
func (l *laptop) knock(ctx context.Context, name string, flags ...string) error {
	if err := l.do(ctx, use{line: strings.Join(append([]string{"invite"}, flags...), " "), want: `(?m)^(?P<link>\S+#w1\.\S+)$`, soon: true}); err != nil {
		return err
	}
	_, err := l.output(l.linux(ctx, name, "join", l.known["link"], "--name", name, "--yes", "--no-wait"))
	return err
}

func (l *laptop) inviteBox(ctx context.Context) (*running, error) {
	if err := l.knock(ctx, "box", "--no-approval"); err != nil {
		return nil, err
	}
	box, err := l.start(l.linux(ctx, "box", "up", "--tun", "userspace", "--names", "off", "--listen", ":42200", "--console", "localhost:7792"))
	if err != nil {
		return nil, err
	}
	return box, l.do(ctx, use{line: "shell box -u root -n -- uname", want: "^Linux$", soon: true})
}

// others lets one machine in and turns one away. spare never comes up, so whatever is
// aimed at it can do no harm.
func (l *laptop) others(ctx context.Context) error {
	return errors.Join(l.knock(ctx, "spare"), l.knock(ctx, "stranger"), l.do(ctx,
		use{line: "pending", want: "spare"},
		use{line: "approve spare --yes", want: "spare"},
		use{line: "reject stranger --yes", want: "stranger"}))
}

// terminal types into a shell on box. Started at a terminal, Wine gives a program a console.
func (l *laptop) terminal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	log, err := os.Create(l.path("laptop.screen"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := l.command(ctx, "shell", "box", "-u", "root", "-t", "--", "env", "PS1=prompt:", "sh")
	keys, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 31, Cols: 97})
	if err != nil {
		return err
	}
	defer keys.Close()
	go func() { _, _ = io.Copy(log, keys) }() // ends with keys
	shell := &running{cmd, log.Name(), cmd.Wait}
	for _, turn := range [][2]string{{"prompt:", "echo grün$((6*7))x$(stty size | tr ' ' x)\r"}, {"grün42x31x97", "exit 3\r"}} {
		if _, err := shell.says(ctx, turn[0]); err != nil {
			return err
		}
		if _, err := io.WriteString(keys, turn[1]); err != nil {
			return err
		}
	}
	if err := shell.ends(ctx); exitCode(err) != 3 {
		return errors.Join(errors.New("the terminal did not end with 3"), err)
	}
	return nil
}

func (l *laptop) copy(ctx context.Context) error {
	content := make([]byte, 1<<20)
	_, _ = rand.Read(content)
	if err := os.WriteFile(file("Grüße aus Köln.bin"), content, 0o600); err != nil {
		return err
	}
	l.known["here"], l.known["there"] = `C:\`+laptopFolder, l.path("box-files")
	if err := os.Mkdir(l.known["there"], 0o700); err != nil {
		return err
	}
	err := l.do(ctx,
		use{line: `cp "$here\Grüße aus Köln.bin" root@box:$there/`},
		use{line: `cp "root@box:$there/Grüße aus Köln.bin" "$here\Zurück aus Köln.bin"`},
		use{line: `cp "$here\*.YAML" root@box:$there/`, want: "Copied 4 files"},
		use{line: `cp -r Skripte root@box:$there/`})
	if err != nil {
		return err
	}
	for _, path := range []string{filepath.Join(l.known["there"], "Grüße aus Köln.bin"), file("Zurück aus Köln.bin")} {
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, content) {
			return errors.Join(fmt.Errorf("%s is not what was sent", path), err)
		}
	}
	_, err = os.Stat(filepath.Join(l.known["there"], "Skripte", "greet.sh"))
	return err
}

// policy changes the policy in a file as Windows PowerShell's > writes it.
func (l *laptop) policy(ctx context.Context) error {
	if err := l.do(ctx, use{line: "policy show", want: `(?s)(?P<policy>// Who may.*\n})`}); err != nil {
		return err
	}
	changed := strings.Replace(l.known["policy"], `"grants": [`, `"grants": [ // für Änne`+"\n"+`{"src": ["box"], "dst": ["hq"], "ip": ["tcp:5432"]},`, 1)
	content, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+strings.ReplaceAll(changed, "\n", "\r\n"))))
	if err != nil {
		return err
	}
	if err := os.WriteFile(file("policy.hujson"), content, 0o600); err != nil {
		return err
	}
	return l.do(ctx,
		use{line: "policy check policy.hujson"},
		use{line: "policy test policy.hujson"},
		use{line: "policy diff policy.hujson", want: "tcp:5432"},
		use{line: `policy apply "$here\policy.hujson" --yes`, want: "tcp:5432"},
		use{line: "policy show", want: "// für Änne", soon: true},
		use{line: "policy explain box hq tcp:5432", want: "(?i)allow"},
		use{line: "policy history", want: "anna"})
}

// forwards reaches a web server through box in each way that there is.
func (l *laptop) forwards(ctx context.Context) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:8080")
	if err != nil {
		return err
	}
	const page = "served beside box"
	server := &http.Server{ReadHeaderTimeout: timeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) })}
	go func() { _ = server.Serve(listener) }() // ends with Close
	defer server.Close()

	var failed error
	for _, way := range []struct{ line, url, proxy string }{
		{"forward box 8081:127.0.0.1:8080", "http://127.0.0.1:8081/", ""},
		{"socks box 8082", "http://127.0.0.1:8080/", "socks5://127.0.0.1:8082"},
	} {
		verb, err := l.start(l.command(ctx, strings.Fields(way.line)...))
		if err != nil {
			return err
		}
		err = until(ctx, way.line+" carries a page", func() error {
			_, err := fetch(ctx, request{url: way.url, proxy: way.proxy}, page)
			return err
		})
		// Wine makes a Ctrl-C of the signal.
		failed = errors.Join(failed, err, verb.Process.Signal(os.Interrupt), verb.ends(ctx))
	}
	return errors.Join(failed, l.do(ctx,
		use{line: "proxy box 127.0.0.1:8080", input: "GET / HTTP/1.0\r\n\r\n", want: page},
		use{line: "forward box 8083:127.0.0.1:8080 --keep"},
		use{line: "forwards --json", want: `"id": *"(?P<forward>\w+)"`},
		use{line: "sessions", want: "box", soon: true},
		use{line: "forwards remove $forward"},
		use{line: "forward box 8084:127.0.0.1:8080 --keep"},
		use{line: "forwards --json", want: `"id": *"(?P<forward>\w+)"`},
		use{line: "sessions kill $forward"}))
}

// console does what the page does when it opens, and clicks its buttons.
func (l *laptop) console(ctx context.Context) error {
	if err := l.do(ctx, use{line: "console --no-open", want: `(?P<console>http://localhost:7791)/#t=(?P<token>[^&\s]+)`}); err != nil {
		return err
	}
	at := l.known["console"]
	page, err := fetch(ctx, request{url: at + "/"}, "<script")
	if err != nil {
		return err
	}
	script := regexp.MustCompile(`src="\.(/[^"]+\.js)"`).FindStringSubmatch(page)
	if script == nil {
		return fmt.Errorf("the console's page loads no script: %s", page)
	}
	if _, err := fetch(ctx, request{url: at + script[1]}, "import"); err != nil {
		return err
	}
	answer, err := fetch(ctx, request{url: at + "/console/enter", origin: at, body: `{"token":"` + l.known["token"] + `"}`}, "bearer")
	if err != nil {
		return err
	}
	var entered struct{ Bearer string }
	if err := json.Unmarshal([]byte(answer), &entered); err != nil {
		return err
	}
	_, err = fetch(ctx, request{url: at + "/warren.v1.NodeService/Status", origin: at, bearer: entered.Bearer, body: "{}"}, `"laptop"`)
	return errors.Join(err, l.buttons(ctx, at, entered.Bearer))
}

// request is a GET, or with a body a POST of JSON.
type request struct{ url, proxy, origin, bearer, body string }

// fetch returns an answer that is a success and contains want.
func fetch(ctx context.Context, r request, want string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url, strings.NewReader(r.body))
	if err != nil {
		return "", err
	}
	if r.body != "" {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Origin", r.origin)
	}
	if r.bearer != "" {
		req.Header.Set("Authorization", "Bearer "+r.bearer)
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if r.proxy != "" {
		transport.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(r.proxy) }
	}
	answer, err := (&http.Client{Transport: transport, Timeout: timeout}).Do(req)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && (answer.StatusCode != http.StatusOK || !bytes.Contains(body, []byte(want))) {
		err = fmt.Errorf("%s answers %s, without %q: %.300s", r.url, answer.Status, want, body)
	}
	return string(body), err
}
