package client

import (
	"context"
	"time"
)

const (
	// hiddenBytes of an upload may wait in the buffers of net/http, TLS and the kernel, where their progress doesn't
	// show.
	hiddenBytes = 2 * unsentBytes
	// rateWindow is the least time over which a transfer's rate is measured.
	rateWindow = 500 * time.Millisecond
	// rateMemory smooths the rate. TCP opens its window in steps, so single measurements are off by a factor of two.
	rateMemory = 3 * rateWindow
	// rateError allows for a rate that was measured too low. A rival would make a close finish fail.
	rateError = 1.1
	// transferTimeMax is how long a node waits for a request's body. It serves for downloads too.
	transferTimeMax = 30 * time.Second
)

// A transfer describes the body that an attempt sends or receives. Its zero value means that no body has begun.
type transfer struct {
	began    time.Time
	isUpload bool
	// size is the length of the body, or -1 if it is unknown.
	size int64
	// moved is how many bytes have crossed the link. An upload starts at -hiddenBytes, because its first bytes only
	// fill the buffers.
	moved int64
	// rate is in bytes per second. It is 0 until the first measurement.
	rate float64
	// measuredAt is the time of the last measurement. measuredBytes is the value of moved at that time.
	measuredAt    time.Time
	measuredBytes int64
}

func newUpload(size int64) transfer {
	now := time.Now()
	return transfer{began: now, isUpload: true, size: size, moved: -hiddenBytes, measuredAt: now}
}

func newDownload(size int64) transfer {
	now := time.Now()
	return transfer{began: now, size: size, measuredAt: now}
}

func (t *transfer) hasBegun() bool { return !t.began.IsZero() }

// add counts bytes that have moved, and updates the rate once in each rateWindow.
func (t *transfer) add(bytes int, now time.Time) {
	t.moved += int64(bytes)
	window := now.Sub(t.measuredAt)
	if window < rateWindow || t.moved <= t.measuredBytes {
		return
	}
	// The rate is a moving average over rateMemory, or over the whole transfer while the transfer is shorter.
	memory := min(now.Sub(t.began), max(window, rateMemory))
	weight := window.Seconds() / memory.Seconds()
	windowRate := float64(t.moved-t.measuredBytes) / window.Seconds()
	t.rate += weight * (windowRate - t.rate)
	t.measuredAt = now
	t.measuredBytes = t.moved
}

// hasSentLastByte reports whether an upload has handed its whole body to the transport.
func (t *transfer) hasSentLastByte() bool { return t.isUpload && t.moved+hiddenBytes >= t.size }

// position orders the transfers of a call. An upload's position is negative, so any response is ahead of any upload.
func (t *transfer) position() int64 {
	if t.isUpload {
		return t.moved - t.size
	}
	return t.moved
}

// finishesInTime reports whether the transfer is known to end within ctx's deadline and transferTimeMax, if it keeps
// its rate.
func (t *transfer) finishesInTime(ctx context.Context) bool {
	if t.size < 0 {
		return false
	}
	timeLeft := min(transferTimeMax-time.Since(t.began), timeoutOf(ctx))
	// Count from the last measurement, because bytes arrive in bursts.
	timeLeft += time.Since(t.measuredAt)
	bytesLeft := float64(t.size - t.measuredBytes)
	return bytesLeft <= rateError*t.rate*timeLeft.Seconds()
}
