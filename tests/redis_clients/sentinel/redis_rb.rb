# redis-rb in Sentinel mode; see ../sentinel.sh.
require "redis"

sentinels = ENV["SENTINELS"].split(",").map do |address|
  host, port = address.split(":")
  { host: host, port: port.to_i }
end
client = Redis.new(url: "redis://mymaster", sentinels: sentinels)
loop do
  begin
    client.incr(ENV["KEY"])
  rescue Redis::BaseConnectionError => error
    warn error
  end
  sleep 0.05
end
