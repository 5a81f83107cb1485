package wire

// Gossip carries the sender's status and the peer addresses that it knows. It follows the last field of a Hello
// or a Welcome. Fields are only ever added, and only at the end.
type Gossip struct {
	// Process is a random, non-zero ID. It distinguishes two processes that run on copies of one data directory.
	Process uint64
	// HasLeader reports whether the sender leads or follows a leader.
	HasLeader bool
	// Locations lists known addresses, the most important first. The writer omits those that don't fit in
	// MaxHelloBytes.
	Locations []Location
	// Current is set if the sender has recently passed a read barrier, and serves forwarded reads.
	Current bool
	// Ready is set if the sender is current and also reports itself ready for clients.
	Ready bool
	// Lagging is set if the sender is stale, or recently was.
	Lagging bool
	// HasSteadyPeer is set if the sender has just probed a peer that is current and ready, and doesn't lag.
	HasSteadyPeer bool
	// Starved is set if the sender has recently lacked CPU.
	Starved bool
}

// Location is the IP address of a host, as the node on that host announced it.
type Location struct {
	Host string
	IP   string
	// Version orders the announcements of one host: the highest is current.
	Version uint64
}

// The codec flattens embedded structs, so Gossip is one more field of the array.
// New handshake fields therefore belong in Gossip.
type (
	helloGossip struct {
		Hello
		Gossip Gossip
	}
	welcomeGossip struct {
		Welcome
		Gossip Gossip
	}
)

const (
	// maxLocationsBytes leaves room for the longest Hello.
	maxLocationsBytes = MaxHelloBytes - 1<<10
	// locationOverheadBytes bounds the encoding of a Location without its strings.
	locationOverheadBytes = 16
)

// truncated returns g without the locations that exceed maxLocationsBytes.
func (g Gossip) truncated() Gossip {
	bytes := 0
	for i, l := range g.Locations {
		bytes += len(l.Host) + len(l.IP) + locationOverheadBytes
		if bytes > maxLocationsBytes {
			g.Locations = g.Locations[:i]
			break
		}
	}
	return g
}

// WriteHelloGossip writes h and g as one frame of KindHello.
func (w *Writer) WriteHelloGossip(h *Hello, g Gossip) error {
	return w.writeControl(KindHello, &helloGossip{*h, g.truncated()}, MaxHelloBytes)
}

// WriteWelcomeGossip writes v and g as one frame of KindWelcome.
func (w *Writer) WriteWelcomeGossip(v *Welcome, g Gossip) error {
	return w.writeControl(KindWelcome, &welcomeGossip{*v, g.truncated()}, MaxHelloBytes)
}

// HelloGossip decodes a frame of KindHello. Gossip is zero if the frame has no gossip.
func (f *Frame) HelloGossip() (Hello, Gossip, error) {
	var v helloGossip
	err := f.decodeControl(KindHello, &v)
	return v.Hello, v.Gossip, err
}

// WelcomeGossip decodes a frame of KindWelcome. Gossip is zero if the frame has no gossip.
func (f *Frame) WelcomeGossip() (Welcome, Gossip, error) {
	var v welcomeGossip
	err := f.decodeControl(KindWelcome, &v)
	return v.Welcome, v.Gossip, err
}
