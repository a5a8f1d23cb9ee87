package proxmoxtest

import (
	"cmp"
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Token is the only API token that the stand-in accepts.
const Token = "warren@pve!poller=5f1c0b9e-7a42-4c3d-9e61-2b8d7c6a4f10"

// Guest is a virtual machine or a container. By default it is a running virtual machine on the node
// "pve1", with 2 cores and 2048 MiB. Its default MAC address is BC:24:11:00:HH:LL, where HH and LL
// are the two bytes of its ID.
type Guest struct {
	ID                  int
	Name, Node          string
	Container, Template bool
	// Status is "running", "stopped", or one of QEMU's states, such as "paused". HA is the state of
	// the guest's high-availability service.
	Status, HA string
	// Config has settings as the API names them: "cores", "memory", "tags", "net0", "smbios1", "hotplug".
	Config map[string]string
	// Address is the IP address that the guest's agent reports, in a /24 network.
	Address string
	// Failing maps a command, such as "start" or "shutdown", to the error with which its task
	// fails.
	Failing map[string]string

	// pending holds the settings that apply from the guest's next start.
	pending map[string]string
	uptime  int
}

// Server is the stand-in. Its methods may be called from any goroutine.
type Server struct {
	// URL is the server's plain HTTP address, for use as the target of a source. Start sets it.
	URL string

	mu          sync.Mutex
	guests      map[int]*Guest
	offline     map[string]bool
	commands    []string
	tasks       map[string]*task
	interceptor func(http.ResponseWriter, *http.Request) bool
}

// task is a command in progress. It finishes at the second request for its status.
type task struct {
	asked bool
	// finish carries out the command, and returns its exit status.
	finish func() string
	result string
}

// Start runs a stand-in on loopback until the test ends.
func Start(t testing.TB, guests ...Guest) *Server {
	s := New(guests...)
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

// New returns a stand-in without a listener. The caller serves it as an http.Handler.
func New(guests ...Guest) *Server {
	s := &Server{guests: map[int]*Guest{}, offline: map[string]bool{}, tasks: map[string]*task{}}
	for _, g := range guests {
		s.Put(g)
	}
	return s
}

// Put adds or replaces a guest.
func (s *Server) Put(g Guest) {
	mac := fmt.Sprintf("BC:24:11:00:%02X:%02X", g.ID>>8&0xff, g.ID&0xff)
	config := map[string]string{"cores": "2", "memory": "2048", "net0": "name=eth0,bridge=vmbr0,hwaddr=" + mac + ",ip=dhcp", "hostname": g.Name}
	if !g.Container {
		config = map[string]string{
			"cores": "2", "memory": "2048", "net0": "virtio=" + mac + ",bridge=vmbr0", "name": g.Name, "agent": "1",
			"smbios1": fmt.Sprintf("uuid=7c1e5a52-3d0b-4f6e-8a19-%012d", g.ID),
		}
	}

	maps.Copy(config, g.Config)
	g.Node = cmp.Or(g.Node, "pve1")
	g.Status = cmp.Or(g.Status, "running")
	g.Config = config
	g.pending = map[string]string{}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.guests[g.ID] = &g
}

// Guest returns a copy of the current state of the guest with the given ID.
func (s *Server) Guest(id int) Guest {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := *s.guests[id]
	g.Config = maps.Clone(g.Config)
	return g
}

// Remove destroys a guest.
func (s *Server) Remove(id int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.guests, id)
}

// SetOffline cuts a node off from the cluster, or brings it back.
func (s *Server) SetOffline(node string, offline bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.offline[node] = offline
}

// Commands returns the commands received so far, such as "100 shutdown" or "100 config cores=4".
func (s *Server) Commands() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.commands)
}

// Intercept makes the server offer each request to handler first. handler reports whether it has
// answered the request.
func (s *Server) Intercept(handler func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interceptor = handler
}

type object = map[string]any

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	interceptor := s.interceptor
	s.mu.Unlock()
	if interceptor != nil && interceptor(w, r) {
		return
	}

	if r.Header.Get("Authorization") != "PVEAPIToken="+Token || r.ParseForm() != nil {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}

	s.mu.Lock()
	status, data := s.answerRequest(r)
	s.mu.Unlock()

	body := object{"data": data}
	if status != http.StatusOK {
		body = object{"data": nil, "message": data}
	}
	w.Header().Set("Content-Type", "application/json;charset=UTF-8")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}

// answerRequest returns the HTTP status and the data of the response, or an error message in place
// of the data. The caller holds s.mu.
func (s *Server) answerRequest(r *http.Request) (status int, data any) {
	// Most paths have the form nodes/NODE/KIND/ID/CALL, where KIND is qemu, lxc or tasks.
	path := strings.SplitN(strings.TrimPrefix(r.URL.Path, "/api2/json/"), "/", 5)
	switch {
	case slices.Equal(path, []string{"cluster", "resources"}):
		return http.StatusOK, s.listResources()
	case len(path) < 5 || path[0] != "nodes":
		return http.StatusNotImplemented, "not implemented"
	case s.offline[path[1]]:
		return 595, "No route to host"
	case path[2] == "tasks" && s.tasks[path[3]] != nil:
		t := s.tasks[path[3]]
		if !t.asked {
			t.asked = true
			return http.StatusOK, object{"status": "running"}
		}
		if t.result == "" {
			t.result = t.finish()
		}
		return http.StatusOK, object{"status": "stopped", "exitstatus": t.result}
	}

	id, _ := strconv.Atoi(path[3])
	g := s.guests[id]
	if g == nil || g.Node != path[1] || g.apiType() != path[2] {
		return http.StatusInternalServerError, "Configuration file does not exist"
	}

	nic := object{"name": "eth0", "hardware-address": g.macAddress(), "ip-addresses": []object{{"ip-address": g.Address, "ip-address-type": "ipv4", "prefix": 24}}}
	switch call := r.Method + " " + path[4]; {
	case call == "GET config":
		config := object{"digest": g.configDigest()}
		for name, value := range g.Config {
			config[name] = value
			if name == "cores" || name == "sockets" || name == "vcpus" || name == "numa" {
				config[name] = g.intSetting(name)
			}
		}
		// Pending settings are included unless the request asks for the current ones.
		for name, value := range g.pending {
			if r.Form.Get("current") != "1" {
				config[name] = value
			}
		}
		return http.StatusOK, config
	case call == "GET status/current":
		current := object{"vmid": g.ID, "name": g.Name, "status": "running", "cpus": g.cpuCount(), "maxmem": g.intSetting("memory") << 20, "ha": object{"state": g.HA}}
		if g.Status == "stopped" {
			current["status"] = g.Status
		}
		if !g.Container {
			current["qmpstatus"] = g.Status
		}
		return http.StatusOK, current
	case call == "GET interfaces" && g.Container:
		return http.StatusOK, []object{{"name": "eth0", "hwaddr": g.macAddress(), "inet": g.Address + "/24"}}
	case call == "GET agent/network-get-interfaces" && g.Address != "":
		return http.StatusOK, object{"result": []object{nic}}
	case call == "GET agent/network-get-interfaces":
		return http.StatusInternalServerError, "QEMU guest agent is not running"
	case call == "PUT config":
		return s.updateConfig(g, r)
	case strings.HasPrefix(call, "POST status/"):
		return s.startTask(g, strings.TrimPrefix(call, "POST status/"))
	}
	return http.StatusNotImplemented, "not implemented"
}

// listResources returns the cluster's resources. Each call lets a minute pass for the running
// guests. A guest uses a quarter of its processors and half of its memory. In each second it reads
// 1000 bytes, writes 2000, receives 3000 and sends 4000.
func (s *Server) listResources() []object {
	all := []object{}
	nodes := map[string]bool{"pve1": true}
	for _, id := range slices.Sorted(maps.Keys(s.guests)) {
		g := s.guests[id]
		nodes[g.Node] = true
		entry := object{"id": fmt.Sprintf("%s/%d", g.apiType(), id), "type": g.apiType(), "vmid": id, "node": g.Node, "status": "unknown", "tags": g.Config["tags"]}
		if g.HA != "" {
			entry["hastate"] = g.HA
		}
		all = append(all, entry)

		// A guest on a node that is offline is listed without its status and figures.
		if s.offline[g.Node] {
			continue
		}
		g.uptime += 60
		if g.Status == "stopped" {
			g.uptime = 0
		}
		maps.Copy(entry, object{
			"name": g.Name, "status": g.Status, "template": map[bool]int{true: 1}[g.Template], "maxcpu": g.cpuCount(), "maxmem": g.intSetting("memory") << 20,
			"uptime": g.uptime, "cpu": 0.25, "mem": g.intSetting("memory") << 19,
			"diskread": 1000 * g.uptime, "diskwrite": 2000 * g.uptime, "netin": 3000 * g.uptime, "netout": 4000 * g.uptime,
		})
	}

	for node := range nodes {
		all = append(all, object{"id": "node/" + node, "type": "node", "node": node, "status": map[bool]string{false: "online", true: "offline"}[s.offline[node]]})
	}
	return append(all, object{"id": "storage/pve1/local", "type": "storage", "node": "pve1", "status": "available"})
}

func (s *Server) startTask(g *Guest, command string) (int, any) {
	newStatus, known := map[string]string{"start": "running", "resume": "running", "reboot": "running", "stop": "stopped", "shutdown": "stopped"}[command]
	if !known {
		return http.StatusNotImplemented, "not implemented"
	}

	s.commands = append(s.commands, fmt.Sprint(g.ID, " ", command))
	id := fmt.Sprintf("UPID:%s:%08X:00000001:00000001:qm%s:%d:warren@pve!poller:", g.Node, len(s.commands), command, g.ID)
	s.tasks[id] = &task{finish: func() string {
		if command == "start" && g.Status != "stopped" {
			return fmt.Sprintf("VM %d already running", g.ID)
		}
		if g.Failing[command] == "" {
			g.Status = newStatus
			maps.Copy(g.Config, g.pending)
			clear(g.pending)
		}
		return cmp.Or(g.Failing[command], "OK")
	}}
	return http.StatusOK, id
}

func (s *Server) updateConfig(g *Guest, r *http.Request) (int, any) {
	if digest := r.PostForm.Get("digest"); digest != "" && digest != g.configDigest() {
		return http.StatusInternalServerError, "detected modified configuration - file changed by other user? Try again."
	}

	r.PostForm.Del("digest")
	s.commands = append(s.commands, fmt.Sprint(g.ID, " config ", r.PostForm.Encode()))
	if failure := g.Failing["config"]; failure != "" {
		return http.StatusBadRequest, failure
	}

	for name := range r.PostForm {
		value := r.PostForm.Get(name)
		hotplug := g.Config["hotplug"]
		switch {
		case name == "delete":
			delete(g.Config, value)
		case name == "revert":
			clear(g.pending)
		// These changes apply at once: any to a container or a stopped machine, the tags, and what
		// the machine can hot-plug. All others wait for its next start.
		case g.Container, g.Status == "stopped", name == "tags", name == "vcpus" && strings.Contains(hotplug, "cpu"), name == "memory" && strings.Contains(hotplug, "memory"):
			g.Config[name] = value
		default:
			g.pending[name] = value
		}
	}
	return http.StatusOK, nil
}

func (g *Guest) apiType() string { return map[bool]string{false: "qemu", true: "lxc"}[g.Container] }

func (g *Guest) intSetting(setting string) int64 {
	n, _ := strconv.ParseInt(g.Config[setting], 10, 64)
	return n
}

func (g *Guest) cpuCount() int64 {
	return cmp.Or(g.intSetting("vcpus"), max(g.intSetting("sockets"), 1)*g.intSetting("cores"))
}

func (g *Guest) configDigest() string {
	return fmt.Sprintf("%x", sha1.Sum(fmt.Append(nil, g.Config, g.pending)))
}

func (g *Guest) macAddress() string {
	for part := range strings.SplitSeq(g.Config["net0"], ",") {
		if _, value, _ := strings.Cut(part, "="); strings.Count(value, ":") == 5 {
			return strings.ToLower(value)
		}
	}
	return ""
}
