// A publisher or subscriber on the package mqtt. See mod.rs.

const has = (name) => process.argv.includes(name);
const option = (name) => (has(name) ? process.argv[process.argv.indexOf(name) + 1] : undefined);
const target = new URL(option("-L"));
const [topic, qos] = [target.pathname.slice(1), Number(option("-q"))];

const client = require("mqtt").connect(`${target.protocol}//${target.host}/mqtt`, {
  protocolVersion: option("-V") === "5" ? 5 : 4,
  clientId: option("-i"),
  clean: !has("-c"),
  properties: { sessionExpiryInterval: has("-c") ? 3600 : 0 },
  ca: option("--cafile") && require("fs").readFileSync(option("--cafile")),
  will: option("--will-topic") && { topic: option("--will-topic"), payload: option("--will-payload") },
  reconnectPeriod: 0,
});
client.on("error", (error) => {
  throw error;
});
client.on("message", (_, payload, got) => console.log(`${got.qos} ${Number(got.retain)} ${payload}`));
client.on("connect", async () => {
  if (has("-m")) {
    await client.publishAsync(topic, option("-m"), { qos, retain: has("-r") });
    await client.endAsync();
  } else {
    await client.subscribeAsync(topic, { qos });
  }
});
