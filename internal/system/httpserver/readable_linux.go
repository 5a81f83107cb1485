package httpserver

import (
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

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
	mu     sync.Mutex
	reads  map[int32]func()
	lastID int32
	// polling is the poller while that goroutine runs, and otherwise nil.
	polling *poller
}

var (
	// sockets is shared by all servers of the process, as is the epoll instance.
	sockets     = socketSet{reads: map[int32]func(){}}
	readPermits = make(semaphore, burstPermits)
	epoll       = sync.OnceValues(newPoller)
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
	if len(s.reads) == 0 && s.polling != nil {
		_ = s.polling.file.SetReadDeadline(longAgo) // Wake the polling goroutine, so that it ends.
	}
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
	p, err := epoll()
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
		armErr = unix.EpollCtl(p.fd, unix.EPOLL_CTL_MOD, int(fd), &event)
		if errors.Is(armErr, unix.ENOENT) {
			armErr = unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, int(fd), &event)
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	// An earlier polling goroutine may have started this read already, and ended.
	if s.polling == nil && len(s.reads) > 0 {
		s.polling = p
		go s.run(p)
	}
	return errors.Join(err, armErr)
}

// run starts the read of each socket that becomes readable, until no read is pending.
func (s *socketSet) run(p *poller) {
	var events [64]unix.EpollEvent
	// The runtime reports only new events, so this function must take all of them before it returns to wait.
	startReads := func(epollFD uintptr) (done bool) {
		for {
			n, _ := unix.EpollWait(int(epollFD), events[:], 0) // It doesn't block, so no signal can make it fail.
			for _, event := range events[:max(n, 0)] {
				s.startPaced(event.Fd)
			}
			if n < len(events) {
				return false
			}
		}
	}
	for running := true; running; {
		_ = p.raw.Read(startReads) // It ends when take sets a deadline.
		s.mu.Lock()
		_ = p.file.SetReadDeadline(time.Time{})
		running = len(s.reads) > 0
		if !running {
			s.polling = nil
		}
		s.mu.Unlock()
	}
}

// startPaced is start with a limit on concurrent reads. In a burst, further requests wait in the kernel and need no
// goroutine.
func (s *socketSet) startPaced(id int32) {
	read := s.take(id)
	if read == nil {
		return
	}
	release := readPermits.acquire()
	go func() {
		defer release()
		read()
	}()
}

// A poller is an epoll instance for which Go's runtime waits, as it does for a socket. A thread that blocked in
// epoll_wait would make the runtime's monitor thread poll it rapidly after each event, which costs a waiting fleet a
// sixth of its CPU.
type poller struct {
	fd   int
	file *os.File
	raw  syscall.RawConn
}

func newPoller() (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	// The runtime waits only for a file that is non-blocking.
	nonblockErr := unix.SetNonblock(fd, true)
	file := os.NewFile(uintptr(fd), "epoll")
	raw, rawErr := file.SyscallConn()
	// Setting a deadline fails unless the runtime has accepted the file.
	deadlineErr := file.SetReadDeadline(time.Time{})
	if err := errors.Join(nonblockErr, rawErr, deadlineErr); err != nil {
		_ = file.Close()
		return nil, err
	}
	return &poller{fd: fd, file: file, raw: raw}, nil
}
