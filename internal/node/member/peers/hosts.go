package peers

import (
	"net/netip"
	"strings"
)

// hostsFile is where a kubelet writes a pod's IP address and full name.
const hostsFile = "/etc/hosts"

// findHost looks for a node's own host name in the text of its hosts file. The file
// may add a domain: cfg-0.cfg-peers.prod.svc.cluster.local matches
// cfg-0.cfg-peers.prod.svc. Without a match, ip is empty and other is a name with the
// same first label in another domain, if the file has one. Loopback entries don't count.
func findHost(hosts, host string) (ip, other string) {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	label, _, _ := strings.Cut(host, ".")
	for line := range strings.Lines(strings.ToLower(hosts)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) < 2 || !isRoutable(fields[0]) {
			continue
		}
		for _, name := range fields[1:] {
			if strings.HasPrefix(name+".", host+".") {
				return fields[0], ""
			}
			if strings.HasPrefix(name, label+".") {
				other = name
			}
		}
	}
	return "", other
}

// isRoutable reports whether another machine could reach a node at ip.
func isRoutable(ip string) bool {
	address, err := netip.ParseAddr(ip)
	return err == nil && address.IsGlobalUnicast() && address.Zone() == ""
}
