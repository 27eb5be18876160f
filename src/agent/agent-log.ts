type LogLevel = (fields: object, message: string) => void;

export interface AgentLog {
  readonly info: LogLevel;
  readonly warn: LogLevel;
  readonly error: LogLevel;
}
