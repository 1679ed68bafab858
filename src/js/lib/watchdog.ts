// A plain timeout cannot tell a long backlog from a relay that trickles: neither has a complete round, and both send
// something. So a connection has a budget of time, which runs down except while the application has an event. A
// recent complete round fills it. A new batch adds the time that it would take at the lowest acceptable rate, and so
// does a cut that moves the reader's position. Nothing else adds any, so repeated proofs and old heads do not keep a
// connection alive.

/** About the size of a batch's statement and certificate. */
const proofBytes = 1024;

export class Watchdog {
  private deadline: number;
  private pausedAt: number | undefined;
  /** A large batch may take longer than the whole budget, so its bytes count on loan while it arrives. */
  private loanMs = 0;
  private readonly timer: ReturnType<typeof setInterval>;
  expired = false;

  constructor(private readonly timeoutMs: number, private readonly bytesPerSecondMin: number, onExpiry: () => void) {
    this.deadline = performance.now() + timeoutMs;
    this.timer = setInterval(() => {
      if (this.now() <= this.deadline + this.loanMs) return;
      this.expired = true;
      onExpiry();
    }, Math.min(timeoutMs / 10, 1000));
  }

  private now(): number {
    return this.pausedAt ?? performance.now();
  }

  batchArriving(bytes: number): void {
    this.loanMs = 1000 * (bytes + proofBytes) / this.bytesPerSecondMin;
  }

  batchDelivered(): void {
    this.deadline = Math.min(this.deadline + this.loanMs, this.now() + this.timeoutMs);
  }

  cutPassed(): void {
    this.batchArriving(0);
    this.batchDelivered();
  }

  recordEnded(): void {
    this.loanMs = 0;
  }

  refill(): void {
    this.deadline = this.now() + this.timeoutMs;
  }

  /** Hands an event to the application, whose time is not the relay's fault. */
  *pausedFor<T>(event: T): Generator<T, void> {
    this.pausedAt = performance.now();
    yield event;
    this.deadline += performance.now() - this.pausedAt;
    this.pausedAt = undefined;
  }

  stop(): void {
    clearInterval(this.timer);
  }
}
