package httpserver

import (
	"errors"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// whenReadable runs read once in a new goroutine, when conn has input or when startNow is called. Until then the
// connection needs no goroutine, which saves 3 KiB.
func whenReadable(conn net.Conn, read func()) (startNow func()) {
	id := sockets.add(read)
	if tcp, ok := conn.(*net.TCPConn); !ok || sockets.arm(tcp, id) != nil {
		sockets.start(id) // Without epoll, the read blocks in its own goroutine.
	}
	return func() { sockets.start(id) }
}

// socketSet holds the pending reads of sockets that are registered with epoll. One goroutine polls while any
// read is pending.
type socketSet struct {
	mu      sync.Mutex
	reads   map[int32]func()
	lastID  int32
	running bool
}

var (
	// sockets is shared by all servers of the process, as is the epoll instance.
	sockets     = socketSet{reads: map[int32]func(){}}
	readPermits = make(semaphore, burstPermits)
	epoll       = sync.OnceValues(func() (int, error) { return unix.EpollCreate1(unix.EPOLL_CLOEXEC) })
)

// add registers a read under an unused ID, and returns the ID.
func (s *socketSet) add(read func()) int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastID++
	for s.reads[s.lastID] != nil {
		s.lastID++
	}
	s.reads[s.lastID] = read
	return s.lastID
}

// take removes and returns a pending read. It returns nil if the read has already started.
func (s *socketSet) take(id int32) func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	read := s.reads[id]
	delete(s.reads, id)
	return read
}

func (s *socketSet) start(id int32) {
	if read := s.take(id); read != nil {
		go read()
	}
}

// arm registers a socket with epoll for one input event, and starts the polling goroutine if needed. The kernel
// unregisters the socket when it is closed.
func (s *socketSet) arm(conn *net.TCPConn, id int32) error {
	epollFD, err := epoll()
	if err != nil {
		return err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var armErr error
	err = raw.Control(func(fd uintptr) {
		// The kernel returns Fd unchanged, so it carries the read's ID. A one-shot socket stays registered after
		// its event, so try to rearm it first, and add it only if epoll doesn't know it.
		event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT, Fd: id}
		armErr = unix.EpollCtl(epollFD, unix.EPOLL_CTL_MOD, int(fd), &event)
		if errors.Is(armErr, unix.ENOENT) {
			armErr = unix.EpollCtl(epollFD, unix.EPOLL_CTL_ADD, int(fd), &event)
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		s.running = true
		go s.run(epollFD)
	}
	return errors.Join(err, armErr)
}

// run starts the read of each socket that becomes readable, until no read is pending.
func (s *socketSet) run(epollFD int) {
	const checkMillis = 200
	var events [64]unix.EpollEvent
	for running := true; running; {
		n, _ := unix.EpollWait(epollFD, events[:], checkMillis) // Only a signal makes it fail.
		for _, event := range events[:max(n, 0)] {
			if read := s.take(event.Fd); read != nil {
				// Limit concurrent reads. In a burst, further requests wait in the kernel and need no goroutine.
				release := readPermits.acquire()
				go func() {
					defer release()
					read()
				}()
			}
		}
		s.mu.Lock()
		s.running = len(s.reads) > 0
		running = s.running
		s.mu.Unlock()
	}
}
