package client

import (
	"bytes"
	"fmt"
	"strconv"
	"time"
)

// serverEvent is one server-sent event (the HTML standard, section 9.2).
type serverEvent struct {
	// id and kind are the fields "id" and "event". An event doesn't inherit the id of an earlier event.
	id, kind string
	data     []byte
	// time is the time of the revision in id. It is empty if the node sent none.
	time string
	// retry is the reconnection delay that the node asks for, or 0.
	retry time.Duration
}

// readEvent reads the next event, or returns io.EOF after the last. It drops an incomplete event,
// as the standard requires.
func (s *stream) readEvent() (*serverEvent, error) {
	e := &serverEvent{}
	for begun := false; ; {
		line, err := s.readLine()
		if err != nil {
			return nil, err
		}
		if len(line) == 0 {
			if begun {
				return e, nil
			}
			continue
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		begun = begun || len(name) > 0 // A comment line doesn't start an event.
		switch string(name) {
		case "id":
			e.id = string(value)
		case "time":
			e.time = string(value)
		case "event":
			e.kind = string(value)
		case "data":
			if len(e.data)+len(value) > lineBytesMax {
				return nil, s.readError(fmt.Errorf("an event is longer than %d bytes", lineBytesMax))
			}
			if e.data != nil {
				e.data = append(e.data, '\n')
			}
			e.data = append(e.data, value...)
		case "retry":
			if millis, err := strconv.ParseUint(string(value), 10, 31); err == nil {
				e.retry = time.Duration(millis) * time.Millisecond
			}
		}
	}
}
