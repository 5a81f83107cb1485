/** Calls apply with a file of a channel, parsed as JSON, and again after each change. */
export class ConfigReader {
    /**
     * @param {string} namespace
     * @param {string} channel
     * @param {string} file An empty file selects all keys.
     * @param {(config: any) => unknown} apply It may be async, and runs one call at a time. To reject a document, it
     *   throws before it changes anything.
     * @param {{query?: string, name?: string}} [options] query has further parameters of the render, such as
     *   "prefix=app/". name must be unique among the file's readers, and defaults to POD_NAME or the host name.
     *   In a worker of node:cluster, the default ends with the process ID.
     */
    constructor(namespace: string, channel: string, file: string, apply: (config: any) => unknown, { query, name }?: {
        query?: string;
        name?: string;
    });
    /**
     * Returns the stable release's file, parsed as JSON, or throws. It neither reports nor calls apply.
     * Use it instead of start in a command or a migration, which a rollout must not take for a restarted server.
     * @returns {Promise<any>}
     */
    readOnce(): Promise<any>;
    /** Starts to read in the background, which keeps no process alive. */
    start(): void;
    /** Whether apply has succeeded once. */
    get ready(): boolean;
    /**
     * Waits until apply has succeeded once, and returns whether it has.
     * @param {number} timeout in milliseconds
     */
    waitReady(timeout: number): Promise<boolean>;
    /**
     * Reports that this reader leaves, so that a rollout doesn't count it as failed. Waits up to 10 s.
     * Call it only on an orderly end. After an uncaught exception, it would hide the crash from the rollout.
     */
    stop(): Promise<void>;
    #private;
}
